// Package drainer is the client's side of "solevip node drain": it waits for the lock, runs the
// operator's command, and reports its end. The daemon decides when the node may go, and ends the lock.
//
// The command may upgrade or restart the daemon, so every request is short, and is repeated.
package drainer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Daemon is the local daemon's client.
type Daemon interface {
	Drain(ctx context.Context, r api.DrainRequest) (api.DrainAnswer, error)
	Status(ctx context.Context) (api.Status, error)
}

// Outcome is how the operator's command has ended.
type Outcome struct {
	Failure string // "" after a success
	Reboots bool   // a reboot has begun, or is scheduled
}

// Drain is one run of "solevip node drain".
type Drain struct {
	Daemon           Daemon
	Operator, Reason string
	Timeout, Yield   time.Duration
	Force            bool // the switchovers may lose replication slots, and no work is waited for
	// OutlastsWork says that Timeout doesn't count the time in which a drain waits for running work.
	OutlastsWork bool
	// Exclusive reports whether no other run on this node is under way; see [LocalLock].
	Exclusive func() (bool, error)
	Command   func() Outcome
	Log       io.Writer

	said   string
	saidAt time.Time
}

const (
	pollInterval = time.Second
	// sayEvery limits the progress lines, whose texts may have numbers that keep changing.
	sayEvery = 5 * time.Second
	// Clients may notice a failed hand-over, so it is tried only a few times. The request must not lapse
	// during the pause, or the primary would go first.
	mostAttempts, attemptPause = 3, 10 * time.Second
	// daemonTime is how long the daemon may be away or without a quorum after the command.
	daemonTime = 2 * time.Minute
	// lastWords is the time for a request after a signal, or during a shutdown.
	lastWords = 5 * time.Second
)

// Run returns nil if the command has succeeded, and the node is healthy again or reboots.
func (d *Drain) Run(ctx context.Context) error {
	if err := d.acquire(ctx); err != nil {
		return err
	}
	d.say("this node has the drain lock, and holds no group; running the command")
	outcome := d.Command()
	reported := d.finish(ctx, outcome)
	switch {
	case outcome.Failure != "" && reported != nil:
		return hint.With(fmt.Errorf("the command has failed: %s; the failure is not recorded: %w", outcome.Failure, reported),
			"a reboot would let the other nodes go on; fix the cause, and run the same solevip node drain again")
	case outcome.Failure != "":
		return hint.With(fmt.Errorf("the command has failed: %s; this node keeps the drain lock", outcome.Failure),
			"fix the cause, and run the same solevip node drain again; to end the lock: solevip node drain --release")
	case outcome.Reboots: // the next boot needs no report
		d.say("the drain lock ends when this node is healthy after its reboot")
		return nil
	case reported != nil:
		return hint.With(fmt.Errorf("the command has succeeded, but this node keeps the drain lock: %w", reported),
			"when solevip status shows this node healthy: solevip node drain --release")
	}
	return d.awaitRelease(ctx)
}

func (d *Drain) say(text string) {
	d.said, d.saidAt = text, time.Now()
	fmt.Fprintln(d.Log, "solevip: "+text)
}

// progress says what has changed since the last line.
func (d *Drain) progress(text string) {
	if text != d.said && time.Since(d.saidAt) >= sayEvery {
		d.say(text)
	}
}

func (d *Drain) request(step api.DrainStep) api.DrainRequest {
	return api.DrainRequest{Step: step, Operator: d.Operator, Reason: d.Reason, Force: d.Force}
}

// acquire waits until the node has the lock, and has handed over. The timeout interrupts no hand-over.
func (d *Drain) acquire(ctx context.Context) (err error) {
	if _, err := d.Daemon.Status(ctx); err != nil { // later the daemon may be restarting
		return err
	}
	began, attempts, asked := time.Now(), 0, false
	timeout, answeredAt := d.Timeout, began
	defer func() {
		if err != nil && asked {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWords)
			defer cancel()
			_, _ = d.Daemon.Drain(ctx, d.request(api.DrainWithdraw)) // otherwise the request lapses
		}
	}()
	for {
		a := api.DrainAnswer{Why: "another solevip node drain is running on this node"}
		if asked, err = d.Exclusive(); err != nil {
			return err
		}
		if asked {
			req := d.request(api.DrainAcquire)
			req.Yield = time.Since(began) < min(d.Yield, d.Timeout/2)
			if a, err = d.Daemon.Drain(ctx, req); errors.Is(err, os.ErrPermission) {
				return err
			} else if err != nil {
				a.Why = err.Error()
			}
		}
		for _, m := range a.Moves {
			d.say(fmt.Sprintf("%s: %s -> %s, epoch %d, up after %d ms", m.Group, m.From, m.To, m.Epoch, m.TookMS))
		}
		if a.AwaitsWork && d.OutlastsWork {
			timeout += time.Since(answeredAt)
		}
		answeredAt = time.Now()
		pause := pollInterval
		if a.Attempted {
			attempts, pause = attempts+1, attemptPause
		}
		switch {
		case a.Ready:
			return nil
		case a.Refusal != nil:
			return a.Refusal
		case ctx.Err() != nil:
			return fmt.Errorf("the command was not run: %w", context.Cause(ctx))
		case attempts == mostAttempts:
			return notRun("the hand-over has failed " + fmt.Sprint(attempts) + " times: " + a.Why)
		case time.Since(began) >= timeout:
			return notRun(fmt.Sprintf("after %v, the cluster still can't spare this node: %s", d.Timeout, a.Why))
		}
		d.progress("waiting: " + a.Why)
		if sleep.For(ctx, min(pause, timeout-time.Since(began))); ctx.Err() != nil {
			return fmt.Errorf("the command was not run: %w", context.Cause(ctx))
		}
	}
}

func notRun(why string) error {
	return hint.With(errors.New(why), "the command was not run; solevip status shows the next step")
}

// finish reports the command's end.
func (d *Drain) finish(ctx context.Context, outcome Outcome) error {
	limit := daemonTime
	if outcome.Reboots || ctx.Err() != nil {
		limit = lastWords
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	req := d.request(api.DrainFinish)
	req.Failure, req.Reboots = outcome.Failure, outcome.Reboots
	for {
		a, err := d.Daemon.Drain(ctx, req)
		if a.Refusal != nil {
			return a.Refusal
		}
		if err == nil || outcome.Reboots && errors.Is(err, api.ErrNoDaemon) {
			return err
		}
		if sleep.For(ctx, pollInterval); ctx.Err() != nil {
			return err
		}
	}
}

// awaitRelease waits until the daemon has ended the lock, or has found it stuck.
func (d *Drain) awaitRelease(ctx context.Context) error {
	const stays = "the lock ends by itself when this node is healthy; solevip status shows the next step"
	d.say("the command has succeeded; waiting until this node is healthy")
	for answered := time.Now(); ctx.Err() == nil; sleep.For(ctx, pollInterval) {
		s, err := d.Daemon.Status(ctx)
		if err == nil && !hasJoined(s) {
			err = errors.New("this node is not in contact with the cluster")
		}
		switch {
		case err != nil && time.Since(answered) >= daemonTime:
			return hint.With(fmt.Errorf("this node keeps the drain lock: %w", err), stays)
		case err != nil:
			continue
		case s.Drain == nil || s.Drain.Node != s.Node:
			d.say("the drain lock has ended")
			return nil
		case s.Drain.Stuck:
			return hint.With(errors.New(s.Drain.Text()), stays)
		}
		answered = time.Now()
	}
	return hint.With(fmt.Errorf("the command has succeeded, and the wait was interrupted: %w", context.Cause(ctx)), stays)
}

// hasJoined reports whether a status comes from the ledger. Just after a start, it shows no lock.
func hasJoined(s api.Status) bool {
	for _, n := range s.Nodes {
		if n.Name == s.Node {
			return s.Quorum && n.RenewalAgeMS >= 0 && !n.Silent
		}
	}
	return false
}

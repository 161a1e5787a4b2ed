package database

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/hold"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/network/screen"
)

// Guard holds back the server's answers to its TCP clients, on all addresses. A hold outlasts this
// process.
type Guard interface {
	// Hold lets no answer pass from now on.
	Hold() error
	// Release lets answers pass, also those that were held back.
	Release() error
	// Discard destroys the clients' connections with their held answers, and only then ends the
	// hold. Without a hold it does nothing.
	Discard() error
	// Holds reports whether answers are held back.
	Holds() bool
	// Screen says which connections a hold spares, and which requests wait for Pass. It is repeated
	// at each poll, because the guard stops requests only while this process lives.
	Screen(screen.Rules) error
	// Requests delivers the requests that the guard has stopped. It may be nil.
	Requests() <-chan screen.Request
	// Pass lets such requests reach the server.
	Pass([]screen.Request) error
	// Connections lists the server's open TCP connections.
	Connections() ([]screen.Connection, error)
}

// NarrowGuard is a [Guard] that can hold back the answers to single clients.
type NarrowGuard interface {
	// HoldOnly holds only the clients with these ports, until an instant of [Options.Clock]. From
	// then on it holds all, even if this process has died.
	HoldOnly(ports []uint16, until time.Duration) error
}

const (
	// logAfter is how long a hold lasts before it is logged. It may still be narrowed by then.
	logAfter = 500 * time.Millisecond
	// releaseWithin is how long a planned demotion waits for a hold to end.
	releaseWithin = 4 * hold.Every
	// progressWithin is how long a poll may take before its connection is given up.
	progressWithin = 2 * time.Second
	// quickRetries is how many polls fail before they pause: a server may log each refused login.
	quickRetries = 3
)

// replyHold polls a writable server, and has the guard do what package hold decides.
type replyHold struct {
	probe  Probe
	guard  Guard // nil if the polls only measure the standby
	view   func() *control.Machine
	clock  func() time.Duration
	log    *slog.Logger
	slow   func() // asks for a check, as when the server begins to leave polls unanswered
	wake   signal
	record func(control.Event)
	behind atomic.Bool // the next poll reads the backlog

	heartbeat func()      // commits one now
	hurries   atomic.Bool // the next poll comes at once

	discardFailed signal // a hold has outlasted its term

	turn     chan struct{} // guards the rest, and is kept while the guard is called
	watching bool          // from begin until end: also while the server is being demoted
	term     uint64        // counts begin and end, so that a poll from before either is ignored
	machine  hold.Machine
	screen   hold.Screen
	nudged   time.Duration   // when the screen last asked for a heartbeat
	state    control.Replies // recorded at each unlock
	since    time.Duration   // when the hold began
	verdict  hold.Verdict    // that the guard follows
	changed  time.Duration   // when it began to
	logged   hold.Verdict
	answers  bool           // the last step had a sample
	failed   string         // the guard's last error; it is logged once
	standby  netip.AddrPort // the connection that the guard watches
	left     bool           // it was closed, so the kernel holds the replies
	askedAt  time.Duration  // when the server was last asked for that connection
	askedFor string         // the standby at that time
}

func newReplyHold(k *Keeper) *replyHold {
	o := k.o
	return &replyHold{
		probe: o.Server, guard: o.Guard, view: k.view, clock: o.Clock, log: o.Log,
		record: k.record, slow: k.checkNow.send, heartbeat: k.heartbeatNow.send,
		wake: newSignal(), discardFailed: newSignal(), turn: make(chan struct{}, 1),
	}
}

func (h *replyHold) lock() (unlock func()) {
	h.turn <- struct{}{}
	return func() {
		h.record(h.state)
		<-h.turn
	}
}

// begin starts to watch a server that is writable. A hold that is in place goes on.
func (h *replyHold) begin() {
	defer h.lock()()
	if h.watching {
		return
	}
	h.watching, h.machine, h.screen = true, hold.Machine{}, hold.Screen{}
	_ = h.watchStandby(0, hold.Alone, nil) // ends the hold of an earlier term; each step retries
	h.term++
	h.wake.send()
}

// awaitRelease gives held replies a chance to reach their clients before a planned demotion discards
// them. The standby may have confirmed the last commit since the last poll.
func (h *replyHold) awaitRelease(ctx context.Context) {
	if h.guard == nil || !h.guard.Holds() {
		return
	}
	if poll.Briefly(ctx, releaseWithin, func() (bool, error) { return !h.guard.Holds(), nil }) {
		sleep.For(ctx, hold.Every) // TCP has to send them again
	}
}

// end discards what is held. The server must be read-only: otherwise a client could connect again,
// and repeat its write.
func (h *replyHold) end() {
	defer h.lock()()
	watched := h.watching
	h.watching = false
	h.term++
	h.state.Owed, h.state.ClientWaited, h.state.Transfer = 0, 0, hold.Transfer{}
	if h.guard == nil {
		return
	}
	if err := h.discard(watched); err != nil {
		h.log.Error("can't reset the client connections whose replies are held back for the standby; "+
			"all clients of this server keep waiting, and solevip keeps trying", "error", err)
		h.discardFailed.send()
	}
}

// retryDiscard reports whether nothing is left to discard. A new term deals with the hold by itself.
func (h *replyHold) retryDiscard() bool {
	defer h.lock()()
	return h.watching || h.discard(true) == nil
}

// discard resets the held connections, and ends the hold and the screen. Call it under the lock.
func (h *replyHold) discard(watched bool) error {
	holds := h.guard.Holds()
	mayHold := holds || h.standby.IsValid() // the kernel may have started a hold since the last poll
	if mayHold {
		if err := h.guard.Discard(); err != nil {
			return err
		}
		if holds {
			h.log.Warn("reset the client connections that were waiting for the synchronous standby; " +
				"those clients get an error, not a successful commit")
		}
	}
	if watched || mayHold {
		h.endScreen()
	}
	h.state.Held, h.verdict, h.logged = false, hold.Confirmed, hold.Confirmed
	return nil
}

// run polls while the server is writable, until ctx ends. A hold stays in place then.
func (h *replyHold) run(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-h.wake:
			h.watch(ctx)
		case <-h.discardFailed:
			retry = time.After(control.CheckEvery)
		case <-retry:
			if !h.retryDiscard() {
				h.discardFailed.send()
			}
		case <-ctx.Done():
			return
		}
	}
}

// watch polls until the term is over. While the server is slow to answer, a second goroutine
// decides without it. That one sleeps otherwise: to wake it would cost more than the poll.
func (h *replyHold) watch(ctx context.Context) {
	term := h.adopt()
	tick, late := time.NewTicker(hold.Every), time.NewTicker(hold.Every)
	defer tick.Stop()
	late.Stop()
	var deputy sync.WaitGroup
	defer deputy.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	deputy.Go(func() {
		for ticks(ctx, late.C) && h.step(term, nil) {
		}
		cancel()
	})
	for failures, took := 0, time.Duration(0); ; {
		stopped, due := h.awaitPoll(ctx, tick.C, took)
		if !due {
			return
		}
		began := h.clock()
		late.Reset(hold.Every)
		s := h.poll(ctx, stopped, failures >= quickRetries)
		late.Stop()
		took = h.clock() - began
		if failures++; s != nil {
			failures = 0
		}
		if ctx.Err() != nil || !h.step(term, s) {
			return
		}
	}
}

// ticks waits for the next tick, and reports false once ctx has ended.
func ticks(ctx context.Context, tick <-chan time.Time) bool {
	select {
	case <-tick:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// adopt takes over a hold that an earlier process left, and returns the term.
func (h *replyHold) adopt() (term uint64) {
	now := h.clock()
	defer h.lock()()
	if h.watching && h.guard != nil && h.guard.Holds() {
		h.machine, h.since, h.verdict, h.logged = hold.Inherited(), now, hold.Held, hold.Held
		h.state.Held, h.state.HeldAt = true, now
		h.log.Warn("solevip has restarted, and keeps blocking replies to clients " +
			"until the standby confirms their commits")
	}
	return h.term
}

// poll is nil if the server gave no answer.
func (h *replyHold) poll(ctx context.Context, stopped []screen.Request, pause bool) *hold.Sample {
	sessions, connections := h.planCensus(stopped)
	if pause && !ticks(ctx, time.After(control.CheckEvery)) || h.view().HoldLedger() == hold.Detached {
		return nil
	}
	s := hold.Sample{Began: h.clock()}
	if sessions {
		s.Census = h.takeCensus(ctx, connections)
	}
	// The backlog comes before the progress, so that this shows why a session has stopped waiting.
	if h.behind.Load() && h.view().HoldLedger() == hold.MayFailOver {
		ctx, cancel := context.WithTimeout(ctx, progressWithin)
		defer cancel()
		if b, err := h.probe.Backlog(ctx); err == nil { // otherwise all clients are held
			s.Backlog, s.Stream = &b, h.view().StreamToStandby(b.Streams)
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, progressWithin, errors.New("no response in time"))
	defer cancel()
	p, err := h.probe.Progress(ctx)
	if err != nil {
		return nil // the keeper's check reports a server that doesn't answer
	}
	if p.NeedsCheck {
		h.slow()
	}
	s.Waits, s.Waiting, s.Client, s.Written, s.Confirmed, s.Interrupted = p.Waits, p.Waiting, p.Client, p.Written, p.Confirmed, p.Interrupted
	return &s
}

// step decides, and has the guard follow. It reports whether the term goes on.
func (h *replyHold) step(term uint64, s *hold.Sample) bool {
	now, ledger := h.clock(), h.view().HoldLedger()
	defer h.lock()()
	if !h.watching || h.term != term {
		return false
	}
	if h.answers && s == nil {
		h.slow()
	}
	h.answers = s != nil
	if s != nil && s.Waiting && h.left && h.view().MayBeDeposed() {
		s.Client = true // the kernel's own hold must not run out before the demotion
	}
	h.screen.Note(now, s)
	left, err := h.left, h.follow(now, h.machine.Step(now, ledger, s))
	h.behind.Store(h.machine.NeedsBacklog(now))
	switch err = errors.Join(err, h.watchStandby(now, ledger, s)); {
	case err == nil:
		h.failed = ""
	case err.Error() != h.failed:
		h.failed = err.Error()
		h.log.Error("the firewall rules can't hold or release replies to clients; retrying", "error", err)
	}
	h.hurries.Store(err == nil && (h.screen.Hurries() || h.left != left))
	h.state.Transfer = h.machine.Transfer()
	if s != nil || h.state.Held { // a poll without an answer doesn't show that anybody still waits
		h.state.Owed, h.state.ClientWaited = h.machine.Waited(now)
	} else if ledger == hold.Detached {
		h.state.Owed, h.state.ClientWaited = 0, 0
	}
	return true
}

// watchStandby names the standby's connection to the guard of a group without a power fence. After a
// pause, clients' cancels arrive before any poll, so only the kernel can start the hold in time.
func (h *replyHold) watchStandby(now time.Duration, ledger hold.Ledger, s *hold.Sample) error {
	guard, watches := h.guard.(interface {
		WatchStandby(netip.AddrPort) (holds bool, err error)
	})
	switch {
	case !watches:
		return nil
	case ledger != hold.MayFailOver:
		h.standby, h.askedFor = netip.AddrPort{}, ""
	case s != nil && s.Stream.To.IsValid():
		h.standby = s.Stream.To
	}
	left, err := guard.WatchStandby(h.standby)
	if left && !h.left {
		h.log.Warn("the synchronous standby has disconnected; blocking replies to clients for up to one ttl, because it may be taking over")
	}
	h.left = left
	node := h.view().GroupState().Data.Standby
	if ledger == hold.MayFailOver && (left || node != h.askedFor || now-h.askedAt >= control.CheckEvery) {
		h.askedAt, h.askedFor = now, node
		h.behind.Store(true) // the backlog lists the connections
	}
	return err
}

// apply holds all clients if the guard can't single out the waiting ones.
func (h *replyHold) apply(now time.Duration, v hold.Verdict) (notNarrowed error) {
	guard, narrows := h.guard.(NarrowGuard)
	if v == hold.Narrowed && narrows {
		notNarrowed = guard.HoldOnly(h.machine.Waiting())
	}
	if v == hold.Narrowed && (!narrows || notNarrowed != nil) {
		v = hold.Held
	}
	switch {
	case v == hold.Held && (h.verdict != v || notNarrowed != nil):
		if err := h.guard.Hold(); err != nil {
			if h.guard.Holds() { // it must be tried again, or released
				h.verdict = hold.Narrowed
			}
			return err
		}
	case !v.Holds() && h.verdict.Holds():
		if err := h.guard.Release(); err != nil {
			return err
		}
	}
	h.report(now, v)
	return notNarrowed
}

// report records and logs the verdict that the guard now follows.
func (h *replyHold) report(now time.Duration, v hold.Verdict) {
	if !h.verdict.Holds() {
		h.since = now
	}
	if h.state.Held && v != hold.Held {
		h.state.ReleasedAt = now
	} else if !h.state.Held && v == hold.Held {
		h.state.HeldAt = now
	}
	if h.state.Held = v == hold.Held; v != h.verdict {
		h.verdict, h.changed = v, now
	}
	switch lasted := now - h.changed; {
	case v == h.logged || v.Holds() && lasted < logAfter || v == hold.Held && lasted < hold.Pause && h.state.Transfer.Runs(now):
		return
	case v == hold.Held:
		h.log.Warn("blocking replies to clients until the standby confirms their commits", "reason", v.String())
	case v == hold.Narrowed:
		h.log.Info(v.String() + "; reads go on")
	case h.logged.Holds():
		h.log.Info("client traffic flows again", "reason", v.String(), "after", (now - h.since).Round(time.Millisecond))
	}
	h.logged = v
}

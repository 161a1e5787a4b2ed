package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/alert"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/set"
)

// reload is this process's part in a reload. As the old process, it ends with everything left up.
// As the new one, it has a trial in which it must renew the inherited leases.
type reload struct {
	o        *Options
	log      *slog.Logger
	mailbox  *mailbox.Mailbox
	workers  workers
	fencer   *fencer.Fencer
	cycler   *claim.Cycler
	groups   *groupTable
	notifier *alert.Notifier // nil without notifications
	watchers *watchers
	stepper  *stepper

	// This is its own state.
	trialEnds time.Duration // by when a new configuration must have renewed the inherited leases
	ready     bool          // Options.Ready was called
	leaving   *leaving      // a request that is under way
	exit      error         // what Run returns when it leaves everything up
}

// [Daemon.Run] returns these errors when it leaves all groups up for the next process of this boot.
var (
	ErrLeft     = errors.New("replaced by a new process") // as [Daemon.Leave] asked
	ErrUnagreed = errors.New("the lease could not be renewed with the new configuration: check its addresses of nodes, arbiters or etcd, and its certificates")
)

// leaving is a request to end with everything left up.
type leaving struct {
	keep []string      // the groups that the successor may hold
	why  string        // what it waits for
	done chan struct{} // closed when the loop has ended for it

	prepared   *rundir.ReloadState // the reload state that is on the disk
	preparing  bool
	unprepared chan error // why it can't be written

	// Until then the next process is known to reach the ledger, so failsafe mode is no obstacle.
	regainsUntil time.Duration
}

// leave implements [Daemon.Leave]. It alone runs on the caller's goroutine.
func (rl *reload) leave(ctx context.Context, keep []string) error {
	if refusal, err := mailbox.Ask(ctx, rl.mailbox, rl.refusal); err != nil || refusal != nil {
		return cmp.Or(err, refusal)
	}
	regainsUntil, err := rl.tryNext(ctx)
	if err != nil {
		return err
	}
	if rl.workers.files != nil { // before anything is done for the successor
		h, err := mailbox.Ask(ctx, rl.mailbox, func(now time.Duration) rundir.ReloadState {
			return rl.groups.reloadState(rl.stepper.cluster(now), rl.notifier)
		})
		if err != nil {
			return err
		}
		if err := rl.workers.files.TryReloadState(ctx, h); err != nil {
			return unwritable(rl.o.RunDir, err)
		}
	}
	if stepDown := rl.o.abilities().StepDown; stepDown != nil {
		stepDown(ctx) // so that the others need no election
	}
	l := &leaving{keep: keep, done: make(chan struct{}), unprepared: make(chan error, 1), regainsUntil: regainsUntil}
	if !rl.mailbox.Post(func(time.Duration) { rl.leaving = l }) {
		return mailbox.ErrStopped
	}
	var unprepared error
	select {
	case <-l.done:
		return nil
	case unprepared = <-l.unprepared:
	case <-rl.mailbox.Context().Done():
	case <-ctx.Done():
	}
	why, err := mailbox.Ask(context.WithoutCancel(ctx), rl.mailbox, rl.cancelLeave)
	select {
	case <-l.done: // in the last moment
		return nil
	default:
	}
	if rl.workers.files != nil {
		rundir.DiscardPrepared(rl.o.RunDir)
	}
	switch {
	case err != nil:
		return err
	case unprepared != nil:
		return unwritable(rl.o.RunDir, unprepared)
	}
	return &api.Error{What: why + "; a reload does not interrupt that", Hint: "try again when it is over; see solevip status"}
}

// refusal is why a reload is not worth waiting for, or nil.
func (rl *reload) refusal(now time.Duration) error {
	cl := rl.stepper.cluster(now)
	for _, p := range cl.Health.Problems {
		if p.Code == problem.LedgerDiskStalled && p.Node == cl.Self {
			return &api.Error{
				What: "this node's disk is stalled, and a reload would stop its lease renewals until the write returns",
				Hint: "try again when the disk responds; see solevip status",
			}
		}
	}
	return nil
}

// NextConfiguration tries the configuration that a reload would put into force.
type NextConfiguration interface {
	// TryLedger reads the ledger by the new addresses and credentials, and passes the record to accept.
	// If that returns nil, a rollback keeps them too. It returns [ErrSameAccess] if none is new.
	TryLedger(ctx context.Context, accept func(arbiter.Record) error) error
	// CheckLinks returns a problem if the new settings would cut this node off: from a ledger that
	// it reaches now, or from holders that depend on its promises. Otherwise it returns zero.
	CheckLinks(ctx context.Context, quorum bool, holders []string) problem.Problem
}

// ErrSameAccess says that a reload would not change how the node reaches its ledger.
var ErrSameAccess = errors.New("the ledger's addresses and credentials are unchanged")

// dependencies says whether this node depends on the ledger or on promises, and which holders
// depend on its own promises.
type dependencies struct {
	record  arbiter.Record
	quorum  bool
	asking  bool     // its lease renewals are overdue, and it asks for promises
	kept    string   // a group that is up by promises alone, or ""
	holders []string // they depend on its promises
}

func (rl *reload) dependencies(now time.Duration) dependencies {
	cl := rl.stepper.cluster(now)
	s := dependencies{record: cl.Record, quorum: cl.Health.Quorum}
	for _, g := range rl.groups.all {
		s.asking = s.asking || g.protected() && g.machine.Holds() && cl.Renewal.Asking
		if g.protected() && g.machine.View().Up && cl.Renewal.Holds {
			s.kept = cmp.Or(s.kept, g.o.Name)
		}
	}
	for _, n := range cl.Nodes {
		if n.Name != cl.Self && cl.Promised(n.Name) {
			s.holders = append(s.holders, n.Name)
		}
	}
	return s
}

// tryNext refuses a reload that would end a failsafe mode, because a new process asks for no promise
// before its first renewal. The exception is a configuration that reaches the same ledger again:
// tryNext then returns until when that counts as known. It runs on the caller's goroutine.
func (rl *reload) tryNext(ctx context.Context) (regainsUntil time.Duration, _ error) {
	s, err := mailbox.Ask(ctx, rl.mailbox, rl.dependencies)
	if err != nil {
		return 0, err
	}
	next, why := rl.o.Next, ErrSameAccess
	if next != nil && (s.asking || s.kept != "") {
		why = next.TryLedger(ctx, func(r arbiter.Record) error { return claim.CheckSameLedger(rl.o.Boot, s.record, r) })
	}
	const harm = " is in failsafe mode, and a reload or a restart would take it down"
	switch {
	case why == nil:
		rl.log.Info("the new configuration reaches the ledger, so the reload goes ahead in failsafe mode")
		return rl.o.Clock() + rl.o.TTL, nil
	case s.kept != "" && errors.Is(why, ErrSameAccess):
		return 0, &api.Error{
			What: s.kept + harm,
			Hint: "try again when the ledger is back, or correct its addresses or credentials; see solevip status",
		}
	case s.kept != "":
		return 0, &api.Error{
			What: fmt.Sprintf("%s%s: the new settings don't reach its ledger either: %v", s.kept, harm, why),
			Hint: "nothing has changed; correct the ledger's addresses or credentials, and reload again",
		}
	case next != nil:
		if p := next.CheckLinks(ctx, s.quorum, s.holders); !p.IsZero() {
			return 0, &api.Error{What: p.What, Hint: p.Remedy}
		}
	}
	return 0, nil
}

func unwritable(runDir string, err error) error {
	if errors.Is(err, mailbox.ErrStopped) {
		return err
	}
	return &api.Error{
		What: fmt.Sprintf("the run directory can't be written, so the next process would run hooks again: %v", err),
		Hint: fmt.Sprintf("nothing has changed; make room in %s (see df %[1]s), or make it writable, and try again", runDir),
	}
}

// cancelLeave withdraws the request, and returns what it was waiting for.
func (rl *reload) cancelLeave(now time.Duration) string {
	why := rl.leaving.why
	rl.leaving = nil
	for _, g := range rl.groups.all {
		if g.fit.dropped {
			g.fit.dropped = false
			rl.stepper.assess(now, g)
		}
	}
	return why
}

// ending reports whether a stop or a reload is under way.
func (rl *reload) ending() bool {
	return rl.stepper.stopping || rl.leaving != nil
}

// mayLeave reports whether the loop ends now, with everything left up.
func (rl *reload) mayLeave(now time.Duration) bool {
	switch l := rl.leaving; {
	case rl.stepper.stopping:
	case l != nil:
		if rl.cycler.Pending() {
			l.why = "a node is being powered on again"
		} else if l.why = rl.pendingWork(now, l); l.why == "" {
			l.why = rl.handOver(now, l.keep)
		}
		if l.why == "" && rl.isPrepared(now, l) {
			close(l.done)
			rl.exit = ErrLeft
		}
	case rl.o.Trial && !rl.ready && now >= rl.trialEnds:
		if _, waits := rl.groups.unrenewed(); waits {
			rl.exit = ErrUnagreed
		}
	}
	return rl.exit != nil
}

func (rl *reload) pendingWork(now time.Duration, l *leaving) string {
	return rl.groups.pendingWork(rl.stepper.cluster(now), rl.fencer.Orders(), now < l.regainsUntil)
}

// isPrepared reports whether the reload state on the disk is up to date. If not, it starts writing
// one.
func (rl *reload) isPrepared(now time.Duration, l *leaving) bool {
	if rl.workers.files == nil {
		return true
	}
	cl := rl.stepper.cluster(now)
	is := rl.groups.reloadState(cl, rl.notifier)
	if was := l.prepared; was != nil && now < time.Duration(was.Clock)+rl.o.TTL/4 && reflect.DeepEqual(was.Groups, is.Groups) {
		return true
	}
	l.why = "the reload state is being written"
	if l.preparing {
		return false
	}
	l.preparing = true
	for _, g := range rl.groups.all {
		g.writeFile(cl, rl.workers.files, false)
	}
	rl.workers.files.PrepareReloadState(is, func(err error) {
		rl.mailbox.Post(func(time.Duration) {
			l.preparing = false
			if err != nil {
				l.unprepared <- err
				l.preparing = true // no retry for this request
				return
			}
			l.prepared = &is
		})
	})
	return false
}

// handOver gives up the groups that aren't in keep, and names the first that it waits for.
func (rl *reload) handOver(now time.Duration, keep []string) (why string) {
	kept := set.Of(keep)
	for _, g := range rl.groups.all {
		if !g.o.Member || kept[g.o.Name] {
			continue
		}
		if !g.fit.dropped {
			g.fit.dropped = true
			rl.stepper.assess(now, g)
		}
		if why == "" && !g.machine.Idle() {
			why = g.o.Name + " is not handed over yet: " + g.machine.View().Reason
		}
	}
	return why
}

// leaveUp ends the daemon's work with everything left up, so that peers don't notice the short gap.
func (rl *reload) leaveUp() error {
	if rl.o.Leaves != nil {
		rl.o.Leaves(rl.exit)
	}
	cl := rl.stepper.cluster(rl.o.Clock())
	for _, g := range rl.groups.all {
		g.writeFile(cl, rl.workers.files, true)
		for _, r := range g.routers {
			r.stretchInterval()
		}
	}
	rl.mailbox.Close()
	rl.dropUnpermitted()
	rl.mailbox.Wait()
	if rl.workers.files != nil {
		h := rl.groups.reloadState(rl.stepper.cluster(rl.o.Clock()), rl.notifier)
		if err := h.Commit(rl.o.RunDir, errors.Is(rl.exit, ErrLeft)); err != nil {
			rl.log.Warn("could not write the reload state; hooks may run again", "error", err)
		}
	}
	rl.log.Info("solevip is exiting, leaving the VIPs and services up for its next process", "reason", rl.exit)
	return rl.exit
}

// dropUnpermitted takes down the groups that have lost their permit, for example while this process
// was paused. The exit drops a queued unbind, and the next process starts only when all hooks have
// ended.
func (rl *reload) dropUnpermitted() {
	var over []string
	now := rl.o.Clock()
	for _, g := range rl.groups.all {
		if _, may := g.machine.Permit(now); g.protected() && g.machine.View().Up && !may {
			over = append(over, g.o.Name)
		}
	}
	if len(over) == 0 {
		return
	}
	rl.workers.kernel.Wait()
	if err := rl.o.Kernel.Unbind(over...); err != nil {
		rl.log.Error("could not take down VIPs whose lease has expired; the next daemon tries again", "error", err)
	}
}

// beginTrial sets the time by which a new configuration must have renewed the inherited leases.
func (rl *reload) beginTrial(now time.Duration) {
	if ends, waits := rl.groups.unrenewed(); rl.o.Trial && waits {
		rl.trialEnds = now + (ends-rl.o.Margin-now)/2 // the other half is for a rollback
	}
}

// reportReady calls Options.Ready once every inherited lease is renewed or lost.
func (rl *reload) reportReady() {
	if rl.ready {
		return
	}
	if _, waits := rl.groups.unrenewed(); waits {
		return
	}
	rl.ready = true
	rl.watchers.wake()
	if rl.o.Ready != nil {
		rl.mailbox.Go(func(context.Context) { rl.o.Ready() })
	}
}

package daemon

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

// [Daemon.Run] returns these errors when it leaves all groups up for the next process of this boot.
var (
	ErrLeft     = errors.New("replaced by a new process") // as [Daemon.Leave] asked
	ErrUnagreed = errors.New("with it no beat was agreed in time: check its addresses of nodes, arbiters or etcd, and its certificates")
)

// leaving is a request to end with everything left up.
type leaving struct {
	keep []string      // the groups that the successor may hold
	why  string        // what it waits for
	done chan struct{} // closed when the loop has ended for it

	prepared   *rundir.ReloadState // the reload state that is on the disk
	preparing  bool
	unprepared chan error // why it can't be written
}

// Leave makes Run return with everything left up, for a process that replaces this one at once.
// Groups that aren't in keep are handed over first. Leave waits until the exit would interrupt
// nothing, and the lease has most of its time left.
//
// The daemon goes on as before if ctx ends first. It also does if the run directory can't be
// written, because the successor would then run hooks again.
func (d *Daemon) Leave(ctx context.Context, keep []string) error {
	if d.workers.files != nil { // before anything is done for the successor
		h, err := mailbox.Ask(ctx, d.mailbox, func(now time.Duration) rundir.ReloadState {
			return d.groups.reloadState(d.cluster(now), d.notifier)
		})
		if err != nil {
			return err
		}
		if err := d.workers.files.TryReloadState(ctx, h); err != nil {
			return unwritable(d.o.RunDir, err)
		}
	}
	if l, may := d.o.Ledger.(Led); may {
		l.StepDown(ctx) // so that the others need no election
	}
	l := &leaving{keep: keep, done: make(chan struct{}), unprepared: make(chan error, 1)}
	if !d.mailbox.Post(func(time.Duration) { d.process.leaving = l }) {
		return mailbox.ErrStopped
	}
	var unprepared error
	select {
	case <-l.done:
		return nil
	case unprepared = <-l.unprepared:
	case <-d.mailbox.Context().Done():
	case <-ctx.Done():
	}
	why, err := mailbox.Ask(context.WithoutCancel(ctx), d.mailbox, d.cancelLeave)
	select {
	case <-l.done: // in the last moment
		return nil
	default:
	}
	if d.workers.files != nil {
		rundir.DiscardPrepared(d.o.RunDir)
	}
	switch {
	case err != nil:
		return err
	case unprepared != nil:
		return unwritable(d.o.RunDir, unprepared)
	}
	return &api.Error{What: why + "; a reload does not interrupt that", Hint: "ask again when it is over; see solevip status"}
}

func unwritable(runDir string, err error) error {
	if errors.Is(err, mailbox.ErrStopped) {
		return err
	}
	return &api.Error{
		What: fmt.Sprintf("the run directory can't be written, so the next process would run hooks again: %v", err),
		Hint: fmt.Sprintf("nothing has changed; make room in %s (see df %[1]s), or make it writable, and ask again", runDir),
	}
}

// cancelLeave withdraws the request, and returns what it was waiting for.
func (d *Daemon) cancelLeave(now time.Duration) string {
	why := d.process.leaving.why
	d.process.leaving = nil
	for _, g := range d.groups.all {
		if g.fit.dropped {
			g.fit.dropped = false
			d.assess(now, g)
		}
	}
	return why
}

// mayLeave reports whether the loop ends now, with everything left up.
func (d *Daemon) mayLeave(now time.Duration) bool {
	switch l := d.process.leaving; {
	case d.process.stopping:
	case l != nil:
		if d.cycler.Pending() {
			l.why = "a power cycle is under way"
		} else if l.why = d.groups.unfinished(d.cluster(now), d.fencer.Orders()); l.why == "" {
			l.why = d.handOver(now, l.keep)
		}
		if l.why == "" && d.isPrepared(now, l) {
			close(l.done)
			d.process.exit = ErrLeft
		}
	case d.o.Trial && now >= d.process.trialEnds:
		if _, waits := d.groups.unrenewed(); waits {
			d.process.exit = ErrUnagreed
		}
	}
	return d.process.exit != nil
}

// isPrepared reports whether the reload state on the disk is up to date. If not, it starts writing
// one.
func (d *Daemon) isPrepared(now time.Duration, l *leaving) bool {
	if d.workers.files == nil {
		return true
	}
	cl := d.cluster(now)
	is := d.groups.reloadState(cl, d.notifier)
	if was := l.prepared; was != nil && now < time.Duration(was.Clock)+d.o.TTL/4 && reflect.DeepEqual(was.Groups, is.Groups) {
		return true
	}
	l.why = "the hand-over is being written"
	if l.preparing {
		return false
	}
	l.preparing = true
	for _, g := range d.groups.all {
		g.writeFile(cl, d.workers.files, false)
	}
	d.workers.files.PrepareReloadState(is, func(err error) {
		d.mailbox.Post(func(time.Duration) {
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
func (d *Daemon) handOver(now time.Duration, keep []string) (why string) {
	kept := setOf(keep)
	for _, g := range d.groups.all {
		if !g.o.Member || kept[g.o.Name] {
			continue
		}
		if !g.fit.dropped {
			g.fit.dropped = true
			d.assess(now, g)
		}
		if why == "" && !g.machine.Idle() {
			why = g.o.Name + " is not handed over yet: " + g.machine.View().Reason
		}
	}
	return why
}

// leaveUp ends the daemon's work with everything left up, so that peers don't notice the short gap.
func (d *Daemon) leaveUp() error {
	if d.o.Leaves != nil {
		d.o.Leaves(d.process.exit)
	}
	cl := d.cluster(d.o.Clock())
	for _, g := range d.groups.all {
		g.writeFile(cl, d.workers.files, true)
		for _, r := range g.routers {
			r.stretchInterval()
		}
	}
	d.mailbox.Close()
	d.dropUnpermitted()
	d.mailbox.Wait()
	if d.workers.files != nil {
		h := d.groups.reloadState(d.cluster(d.o.Clock()), d.notifier)
		if err := h.Commit(d.o.RunDir, errors.Is(d.process.exit, ErrLeft)); err != nil {
			d.log.Warn("hand-over file not written; hooks may run again", "error", err)
		}
	}
	d.log.Info("leaves everything up", "reason", d.process.exit)
	return d.process.exit
}

// dropUnpermitted takes down the groups that have lost their permit, for example while this process
// was paused. The exit drops a queued unbind, and the next process starts only when all hooks have
// ended.
func (d *Daemon) dropUnpermitted() {
	var over []string
	now := d.o.Clock()
	for _, g := range d.groups.all {
		if _, may := g.machine.Permit(now); g.protected() && g.machine.View().Up && !may {
			over = append(over, g.o.Name)
		}
	}
	if len(over) == 0 {
		return
	}
	d.workers.kernel.Wait()
	if err := d.o.Kernel.Unbind(over...); err != nil {
		d.log.Error("addresses whose lease has ended were not taken down; the next process tries again", "error", err)
	}
}

// reportReady calls Options.Ready once every inherited lease is renewed or lost.
func (d *Daemon) reportReady() {
	if d.process.ready {
		return
	}
	if _, waits := d.groups.unrenewed(); waits {
		return
	}
	d.process.ready = true
	d.watchers.wake()
	if d.o.Ready != nil {
		d.mailbox.Go(func(context.Context) { d.o.Ready() })
	}
}

// dropLeftovers forgets the leftover groups that have been released.
func (d *Daemon) dropLeftovers(now time.Duration) {
	if len(d.process.leftovers) == 0 || d.session == nil || !d.session.Registered() {
		return
	}
	for _, g := range slices.Clone(d.groups.all) {
		if !g.leftover || !g.machine.Idle() || d.o.answersFor(d.ledger.Record().Groups[g.o.Name].Suspect) {
			continue
		}
		d.log.Info("gave back a group that a former process held and the file no longer has", "group", g.o.Name)
		d.groups.remove(g)
		delete(d.session.Groups, g.o.Name)
		d.process.leftovers = slices.DeleteFunc(slices.Clone(d.process.leftovers), func(name string) bool { return name == g.o.Name })
		for _, other := range slices.Clone(d.groups.all) {
			d.step(now, other, claim.GivenBack{Group: g.o.Name})
		}
		for _, o := range d.o.Groups {
			if o.Name == g.o.Name {
				d.addGroup(now, o)
			}
		}
	}
}

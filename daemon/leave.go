package daemon

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/vrrp"
)

// How [Daemon.Run] ends when another process of this boot is to go on at once: everything is left up.
var (
	ErrLeft     = errors.New("replaced by a new process") // as [Daemon.Leave] asked
	ErrUnagreed = errors.New("with it no beat was agreed in time: check its addresses of nodes, arbiters or etcd, and its certificates")
)

// Led is a ledger that this node may lead.
type Led interface {
	// StepDown has another node lead, if one can.
	StepDown(ctx context.Context)
}

// leaving is a request to end with everything left up.
type leaving struct {
	keep []string      // the groups that the successor may hold
	why  string        // what it waits for
	done chan struct{} // closed when the loop has ended for it

	prepared   *rundir.Handover // is on the disk
	preparing  bool
	unprepared chan error // why it can't be written
}

// Leave has Run end with everything left up, for a process that takes this one's place at once. Groups that aren't in keep are
// handed over first. It waits until nothing is under way that the end would cut off, and the lease has most of its time left. When ctx
// ends before, all goes on as it was; so it does when the run directory can't be written, as the successor would run hooks again.
func (d *Daemon) Leave(ctx context.Context, keep []string) error {
	if d.files != nil { // before anything is done for the successor
		h, err := decide(ctx, d.withView, func(v *view) (rundir.Handover, error) { return v.handover(d.notices), nil })
		if err != nil {
			return err
		}
		if err := d.files.TryHandover(ctx, h); err != nil {
			return unwritable(d.o.RunDir, err)
		}
	}
	if l, may := d.o.Ledger.(Led); may {
		l.StepDown(ctx) // so that the others need no election
	}
	l := &leaving{keep: keep, done: make(chan struct{}), unprepared: make(chan error, 1)}
	if !d.mailbox.Post(func(time.Duration) { d.leaving = l }) {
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
	if d.files != nil {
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

// LedgerInForce is the version of the ledger that this node saw last; 0 when it has seen none
// since its start.
func (d *Daemon) LedgerInForce(ctx context.Context) (int, error) {
	return mailbox.Ask(ctx, d.mailbox, func(time.Duration) int { return d.record.Version })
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

// cancelLeave takes the request back, and says what it waited for.
func (d *Daemon) cancelLeave(now time.Duration) string {
	why := d.leaving.why
	d.leaving = nil
	for _, g := range d.groups {
		if g.dropped != "" {
			g.dropped = ""
			d.assess(now, g)
		}
	}
	return why
}

// Refuse notes what is wrong with the file as it is now, for the status; nothing: no more.
func (d *Daemon) Refuse(mistakes []string) {
	d.mailbox.Post(func(time.Duration) {
		d.o.File.Refused = mistakes
		d.watchers.wake()
	})
}

// mayLeave reports whether the loop ends now, with everything left up.
func (d *Daemon) mayLeave(now time.Duration) bool {
	switch l := d.leaving; {
	case d.stopping:
	case l != nil:
		if d.cycler.Pending() {
			l.why = "a power cycle is under way"
		} else if l.why = d.view(now).unfinished(d.orders); l.why == "" {
			l.why = d.handOver(now, l.keep)
		}
		if l.why == "" && d.isPrepared(now, l) {
			close(l.done)
			d.left = ErrLeft
		}
	case d.o.Trial && now >= d.trialEnds:
		if _, waits := d.unrenewed(); waits {
			d.left = ErrUnagreed
		}
	}
	return d.left != nil
}

// isPrepared reports whether the successor will find on the disk how things stand now. Otherwise it has that written, beside the loop.
func (d *Daemon) isPrepared(now time.Duration, l *leaving) bool {
	if d.files == nil {
		return true
	}
	v := d.view(now)
	is := v.handover(d.notices)
	if was := l.prepared; was != nil && now < time.Duration(was.Clock)+d.o.TTL/4 && reflect.DeepEqual(was.Groups, is.Groups) {
		return true
	}
	l.why = "the hand-over is being written"
	if l.preparing {
		return false
	}
	l.preparing = true
	for _, g := range d.groups {
		g.writeFile(v, d.files, false)
	}
	d.files.PrepareHandover(is, func(err error) {
		d.mailbox.Post(func(time.Duration) {
			l.preparing = false
			if err != nil {
				l.unprepared <- err
				l.preparing = true // no more, until the request is taken back
				return
			}
			l.prepared = &is
		})
	})
	return false
}

// unfinished says what the end of this process would cut off, or "".
func (v *view) unfinished(begun orders) string {
	for target := range begun {
		return target.Node + " is being fenced on an operator's order"
	}
	for _, g := range v.groups {
		is := g.machine.View()
		switch left := is.Deadline - v.now; {
		case !g.o.Member:
		case g.machine.Pending() != "":
			return g.o.Name + " is not in a stable state: " + g.machine.Pending()
		case g.posts > 0:
			return "the post hook of " + g.o.Name + " runs"
		case is.Up && left < v.o.TTL*3/4:
			return fmt.Sprintf("the lease of %s has only %v left of %v", g.o.Name, left.Round(time.Millisecond), v.o.TTL)
		}
	}
	return ""
}

// handOver gives up the groups that aren't in keep, and names the first that it waits for.
func (d *Daemon) handOver(now time.Duration, keep []string) (why string) {
	kept := setOf(keep)
	for _, g := range d.groups {
		if !g.o.Member || kept[g.o.Name] {
			continue
		}
		if g.dropped == "" {
			g.dropped = "the new file does not give it to " + d.o.Node
			d.assess(now, g)
		}
		if why == "" && !g.machine.Idle() {
			why = g.o.Name + " is not handed over yet: " + g.machine.View().Reason
		}
	}
	return why
}

// unrenewed reports whether something is up that an earlier process left, and that no beat of this one was agreed for, and when the first
// of these leases ends.
func (r *roster) unrenewed() (ends time.Duration, waits bool) {
	ends = never
	for _, g := range r.groups {
		if v := g.machine.View(); g.in() != nil && g.protected() && v.Up && v.Deadline <= g.in().Deadline {
			ends = min(ends, g.in().Deadline)
		}
	}
	return ends, ends != never
}

// reportReady calls Ready once what was left up is renewed, or lost.
func (d *Daemon) reportReady() {
	if d.ready {
		return
	}
	if _, waits := d.unrenewed(); waits {
		return
	}
	d.ready = true
	d.watchers.wake()
	if d.o.Ready != nil {
		d.mailbox.Go(func(context.Context) { d.o.Ready() })
	}
}

// leaveUp ends the work and leaves everything up. Nobody is to notice that nobody is there for a moment.
func (d *Daemon) leaveUp() error {
	if d.o.Leaves != nil {
		d.o.Leaves(d.left)
	}
	v := d.view(d.o.Clock())
	for _, g := range d.groups {
		g.writeFile(v, d.files, true)
		for _, r := range g.routers {
			r.bridge()
		}
	}
	d.mailbox.Close()
	d.dropUnpermitted()
	d.mailbox.Wait()
	if d.files != nil {
		h := d.view(d.o.Clock()).handover(d.notices)
		if err := h.Commit(d.o.RunDir, errors.Is(d.left, ErrLeft)); err != nil {
			d.log.Warn("hand-over file not written; hooks may run again", "error", err)
		}
	}
	d.log.Info("leaves everything up", "reason", d.left)
	return d.left
}

// dropUnpermitted takes down what has lost its permit, as after a pause of this process. The end of the
// work cuts off an unbind that waits, and the next process comes only when all hooks have ended.
func (d *Daemon) dropUnpermitted() {
	var over []string
	now := d.o.Clock()
	for _, g := range d.groups {
		if _, may := g.machine.Permit(now); g.protected() && g.machine.View().Up && !may {
			over = append(over, g.o.Name)
		}
	}
	if len(over) == 0 {
		return
	}
	d.kernel.Wait()
	if err := d.o.Kernel.Unbind(over...); err != nil {
		d.log.Error("addresses whose lease has ended were not taken down; the next process tries again", "error", err)
	}
}

// absence is for how long a process that is replaced may say nothing, at most.
const absence = time.Second

// bridge tells backups that would soon miss the adverts of an active router to expect fewer: in VRRPv3 they go by what it says.
func (r *router) bridge() {
	a := r.fsm.Advert(r.fsm.Priority())
	if r.fsm.State() != vrrp.Active || a.Version != vrrp.V3 || a.Interval >= absence/3 {
		return
	}
	a.Interval = absence
	_ = r.say(a) // else it is as if it had been lost
}

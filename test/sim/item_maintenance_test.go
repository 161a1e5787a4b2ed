package sim

import (
	"context"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// stoppedItem is an item that ended on the holder during a maintenance.
type stoppedItem struct {
	item        *Item
	epoch       uint64
	maintenance time.Duration // when that began
	by          *Process      // which has seen it
	seenAt      time.Duration
	reportable  bool // a later beat of that process was agreed
}

// seesStopped notes a look by a holder that serves, and is stopping nothing itself.
func (a *Audit) seesStopped(p *Process, it *Item) {
	s := it.stack
	if it.leftFor == 0 || it.leftFor != a.maintenanceOn(p.n) || !p.n.answers(s.group) || len(s.listings) > 1 ||
		s.first(func(o *Item) bool { return o.stopping || o.stray != nil }) != nil {
		return
	}
	if is := a.stopped[s.group]; is == nil || is.maintenance != it.leftFor {
		a.stopped[s.group] = &stoppedItem{item: it, epoch: a.w.ledger.record.Groups[s.group].Epoch, maintenance: it.leftFor, by: p, seenAt: a.w.now}
	}
}

func (a *Audit) couldReportStop(p *Process, sent time.Duration) {
	for _, is := range a.stopped {
		if is.by == p && !is.item.stopping && sent > p.n.clock.At(max(is.seenAt, p.thawed)+itemTiming.Interval) {
			is.reportable = true
		}
	}
}

// staysStopped is that only a switchover moves a group whose holder could report such an item.
func (a *Audit) staysStopped(c arbiter.Take, before arbiter.Record) {
	is, g := a.stopped[c.Group], before.Groups[c.Group]
	if is != nil && is.reportable && before.Maintenance.On && is.maintenance == a.maintained && g.Epoch == is.epoch && g.Next != c.Boot.Node {
		a.w.fail("maintenance", "%v takes %s in the maintenance in which %v was stopped", c.Boot, c.Group, is.item)
	}
}

func (it *Item) stopByHand() {
	if it.state == service.Running {
		it.stack.n.w.audit.dies(it)
		it.become(service.Stopped, "stopped by hand")
	}
}

// stopForMaintenance is an operator's work on an item, during which the daemon is restarted.
func (it *Item) stopForMaintenance() {
	n, w := it.stack.n, it.stack.n.w
	n.maintain(longestMaintenance)
	w.after(time.Second/2, it.stopByHand)
	w.after(w.between(time.Second, 7*time.Second), func() {
		if !w.calm {
			n.stopAndStart()
		}
	})
}

// stopAndStart stops the daemon, and starts the next one when it has ended.
func (n *Node) stopAndStart() {
	p := n.process
	n.stop()
	var next func()
	next = func() {
		if p != nil && n.process == p {
			n.w.after(time.Second/2, next)
		} else {
			n.start()
		}
	}
	next()
}

func (s scene) beginMaintenance() {
	s.backup.maintain(time.Hour)
	s.pass(s.between(time.Second, 3*time.Second))
}

func stoppedInMaintenance(s scene) {
	s.beginMaintenance()
	s.item.stopByHand()
	if s.chance(50) { // before the watcher has seen it
		s.holder.stopAndStart()
	}
	s.pass(6 * time.Second)
	for range 3 {
		n := oneOf(s.World, s.holder, s.holder, s.backup)
		oneOf(s.World, n.stopAndStart, n.reload, n.respawn,
			func() { n.restart(10 * time.Second) },
			func() { s.cut(n, 0, 10*time.Second) },
			func() { n.losePower(time.Second) },
		)()
		s.pass(20 * time.Second)
	}
	g := s.ledger.record.Groups["g1"]
	s.want(g.Epoch == s.epoch && s.item.state == service.Stopped, "the group stays stopped")
	if g.Idle() {
		s.wantCause(oneOf(s.World, s.nodes...), problem.StoppedInMaintenance)
	}
	s.backup.operate(func(ctx context.Context, p *Process) error {
		_, err := p.Maintenance(ctx, api.MaintenanceRequest{Operator: "ann"})
		return err
	})
	s.pass(20 * time.Second)
	s.runsAfter(0, s.audit.Shots)
}

func stoppedGroupIsSwitchedOver(s scene) {
	s.beginMaintenance()
	s.item.stopByHand()
	s.pass(s.upTo(6 * time.Second))
	s.switchesOver(s.holder, 10*time.Second)
}

// runningGroupMovesInMaintenance includes one that was stopped and started again by hand.
func runningGroupMovesInMaintenance(s scene) {
	s.beginMaintenance()
	if s.chance(50) {
		s.item.stopByHand()
		s.pass(6 * time.Second)
		s.item.startByHand(strayByHand)
	}
	s.holder.stop()
	if s.chance(50) {
		s.after(s.upTo(time.Second), s.holder.respawn)
	}
	s.runsAfter(20*time.Second, 0)
}

// killWhileStopping stops the holder's daemon, and kills it while it checks the services or just after.
func (s scene) killWhileStopping() {
	s.holder.stop()
	s.after(s.upTo(40*time.Millisecond), s.holder.respawn)
}

func killedBeforeReportingAStart(s scene) {
	s.beginMaintenance()
	s.item.stopByHand()
	s.pass(6 * time.Second)
	s.item.startByHand(strayByHand)
	s.killWhileStopping()
	s.runsAfter(20*time.Second, 0)
}

// killedBeforeTheRelease kills the daemon when it has stopped the list, and the ledger hasn't heard of the start.
func killedBeforeTheRelease(s scene) {
	s.beginMaintenance()
	s.item.stopByHand()
	s.pass(6 * time.Second)
	s.item.startByHand(strayByHand)
	s.cut(s.holder, 0, time.Second)
	s.holder.stop()
	s.after(900*time.Millisecond, s.holder.respawn)
	s.runsAfter(20*time.Second, 0)
}

func killedBeforeReportingAStop(s scene) {
	s.beginMaintenance()
	s.item.stopByHand()
	s.killWhileStopping()
	s.pass(20 * time.Second)
	s.want(s.ledger.record.Groups["g1"].Epoch == s.epoch, "the group stays stopped")
}

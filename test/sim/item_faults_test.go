package sim

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/sim/exception"
)

// withServices is a world whose groups have lists of items. In some histories little else goes wrong,
// so that the items' own faults have the time to play out.
func withServices(p *Plan) {
	p.Listing, p.Reloads, p.Liars = listingOf(p.Seed), true, false
	p.ItemFaults, p.Interruptions = 14, 5
	p.Faults, p.Orders, p.Prompt = p.Faults/[]int{1, 3, 6, 40}[p.Seed%4], p.Orders/4, p.Seed%4 > 1
}

// withEdits is such a world in which people keep editing the lists and the hooks.
func withEdits(p *Plan) {
	withServices(p)
	p.Edits, p.ItemFaults = 6, p.ItemFaults/2
}

func (p Plan) hasServices() bool { return p.Listing.items != "" }

// sowItemFaults plans what happens to items and to their lists.
func (w *World) sowItemFaults() {
	for range w.plan.ItemFaults {
		w.queue.add(w.between(2*time.Second, w.plan.Storm), w.itemFault)
	}
	for range w.plan.Edits {
		w.queue.add(w.between(2*time.Second, w.plan.Storm), func() {
			next, how := w.listing.edited(w)
			w.audit.met[how]++
			w.rollOut(next, 4*time.Second)
		})
	}
}

// rollOut gives every node a new file, and reloads each within a time.
func (w *World) rollOut(l listing, within time.Duration) {
	w.listing = l
	for _, n := range w.nodes {
		w.after(w.upTo(within), n.reload)
	}
}

// itemFault is one thing that happens to an item, often right before the group has to move.
func (w *World) itemFault() {
	group, n, other := oneOf(w, w.groups...), oneOf(w, w.members()...), oneOf(w, w.members()...)
	if holder := w.servingNode(group); holder != nil && w.chance(30) {
		n = holder
	}
	items := n.stack(group).listed(n.file.listing)
	if !n.running || items == nil {
		return
	}
	it := oneOf(w, items...)
	if it.ours && w.chance(10) { // this needs a fence, which comes only after a second attempt
		it.ail(oneOf(w, stopFails, stopLies), w.plan.Storm)
		w.switchover(n, w.nodes[(n.index+1)%w.plan.Members], group)
		return
	}
	if it.ours && w.chance(5) {
		it.stopForMaintenance()
		return
	}
	if w.chance(15) {
		it.editTimeouts(6*time.Second, w.between(2*time.Second, 25*time.Second))
	}
	if w.chance(65) {
		it.ail(oneOf(w, itemMoods...), w.between(2*time.Second, 25*time.Second))
	}
	if w.chance(8) {
		other.maintain(w.between(5*time.Second, longestMaintenance))
	}
	if w.chance(50) {
		w.after(w.upTo(4*time.Second), func() { w.switchover(n, other, group) })
	}
	w.after(w.upTo(time.Second), func() {
		switch {
		case w.calm || w.chance(40):
		case it.state == service.Stopped:
			it.startByHand(strayByHand)
		case w.chance(80):
			it.die()
		default:
			it.restartByHand()
		}
	})
}

func (n *Node) maintain(long time.Duration) {
	n.operate(func(ctx context.Context, p *Process) error {
		_, err := p.Maintenance(ctx, api.MaintenanceRequest{On: true, ForMS: long.Milliseconds(), Operator: "ann", Reason: "patches"})
		return err
	})
}

// ail puts an item into a mood for a while, which outlasts a boot.
func (it *Item) ail(mood itemMood, long time.Duration) {
	n := it.stack.n
	n.w.log("%v %s, for %v", it, mood, long)
	n.moods[it.spec.Name], it.failedToStart, it.ailed = mood, false, true
	n.w.after(long, func() {
		if n.moods[it.spec.Name] == mood {
			delete(n.moods, it.spec.Name)
		}
	})
}

func (it *Item) die() {
	if w := it.stack.n.w; it.state == service.Running {
		w.audit.dies(it)
		it.become(w.deadState(), "it dies")
	}
}

func (it *Item) startByHand(how situation) {
	if w := it.stack.n.w; it.state == service.Stopped {
		w.audit.met[how]++
		delete(w.audit.stopped, it.stack.group)
		it.become(service.Running, string(how))
		it.stray = &stray{since: w.now}
	}
}

func (it *Item) restartByHand() {
	if w := it.stack.n.w; it.state == service.Running {
		w.audit.met[restartedByHand]++
		it.job(w.upTo(itemTiming.Start), service.Running, string(restartedByHand))
	}
}

// startEnabled starts some items at boot, before the daemon.
func (n *Node) startEnabled() {
	for _, group := range n.w.groups {
		for _, it := range n.stack(group).listed(n.w.listing) {
			if !n.w.calm && !n.votesOnly() && n.w.chance(15) {
				it.startByHand(strayAtBoot)
			}
		}
	}
}

// interrupt sometimes has a fault strike during a start or a stop, or right after it.
func (s *Stack) interrupt() {
	n, w := s.n, s.n.w
	if w.calm || !w.chance(w.plan.Interruptions) {
		return
	}
	w.after(w.upTo(itemTime), func() {
		if w.calm {
			return
		}
		how := oneOf(w, killedInStep, reloadedInStep, faultInStep)
		w.audit.met[how]++
		switch how {
		case killedInStep:
			n.respawn()
		case reloadedInStep:
			n.reload()
		default:
			w.fault(n, s.group)()
		}
	})
}

// respawn kills the daemon, and has the next one begin within the lease.
func (n *Node) respawn() {
	n.kill("daemon killed")
	n.w.after(n.w.between(time.Millisecond, 500*time.Millisecond), n.start)
}

// killItemCalls ends the programs of a daemon that has ended.
func (n *Node) killItemCalls() {
	for _, group := range n.w.groups {
		for _, it := range n.stack(group).items {
			it.kill()
		}
	}
}

// restTime is how long a member whose service has failed is refused as the target of a switchover.
const restTime = time.Minute

// finishEditsAfterRest goes on with an edit whose switchover waits for a member to end its rest.
// A rest that began late in the storm outlasts the time for recovery.
func (w *World) finishEditsAfterRest() {
	waits := func(group string) bool {
		holder := w.servingNode(group)
		ineligible := func(n *Node) bool { return w.ledger.record.Nodes[n.name].WhyIneligible(group) != "" }
		return holder != nil && !holder.stack(group).onlyGrew(w.listing) && slices.ContainsFunc(w.members(), ineligible)
	}
	if w.plan.Edits == 0 || !w.excused(exception.RestingMember, slices.ContainsFunc(w.groups, waits)) {
		return
	}
	for end := w.plan.Storm + restTime + 20*time.Second; w.Found == "" && w.now < end; {
		w.finishEdits()
		w.runTo(w.now + time.Second)
	}
}

// finishEdits is what the manual asks for after an edit: reload every node, and move a group whose
// former list is still in force. People also stop what they started and no longer list.
func (w *World) finishEdits() {
	for _, n := range w.nodes {
		if n.file.listing != w.listing {
			n.reload()
			continue
		}
		for _, group := range w.groups {
			s := n.stack(group)
			for _, it := range s.items {
				if it.stray != nil && !slices.Contains(s.listed(w.listing), it) {
					it.become(service.Stopped, "stopped by hand")
				}
			}
			if n.answers(group) && !s.onlyGrew(w.listing) {
				w.switchover(n, oneOf(w, w.members()...), group)
			}
		}
	}
}

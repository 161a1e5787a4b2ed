package sim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Stories about a database whose writer dies at a bad moment. In each, its partner takes over where it may, and the judgement is
// that of every world: what was acknowledged is there.

// paired lets a world without faults run until the first group's primary has a standby, and returns
// that primary.
func (w *World) paired() (primary *Node, known bool) {
	w.begun()
	return w.awaitStandby()
}

// awaitStandby waits until the primary has a standby. Unless the world is calm, the time for that
// begins when the duplicates of its earlier commands have arrived: each DropStandby rightly makes
// an AddStandby stale.
func (w *World) awaitStandby() (primary *Node, known bool) {
	end := w.now + 10*time.Second
	if !w.calm {
		end += copiesLast
	}
	for ; w.Found == "" && w.now < end; w.runTo(w.now + 20*time.Millisecond) {
		if g := w.ledger.record.Groups["g1"]; g.Writes() && g.Data.Standby != "" {
			return w.machine(g.Holder), true
		}
	}
	w.fail("story", "the primary of g1 has no standby")
	return nil, false
}

// dies crashes the primary's machine, and then lets everything recover.
func (w *World) dies(primary *Node) {
	primary.halt("machine crashes")
	w.runTo(w.now + 15*time.Second)
	w.heal()
	w.runTo(w.now + recovery)
	w.audit.recovered()
}

// diesPaired is a writer that was alone for a while, over a slow network, and dies as soon as it has a partner.
func diesPaired(w *World) {
	if _, ok := w.paired(); !ok {
		return
	}
	w.data[0].part(4 * time.Second)
	w.runTo(w.now + 4*time.Second)
	w.data[0].slow = w.now + 20*time.Second
	if primary, ok := w.awaitStandby(); ok {
		w.dies(primary)
	}
}

// diesAlone is a writer that goes on alone while copies of old commands are under way to the ledger, and dies.
func diesAlone(w *World) {
	if _, ok := w.paired(); !ok {
		return
	}
	w.calm = false // from now on commands are copied
	w.data[0].part(4 * time.Second)
	w.runTo(w.now + 4*time.Second)
	primary, ok := w.awaitStandby()
	if !ok {
		return
	}
	w.data[0].part(20 * time.Second)
	w.runTo(w.now + w.between(5*time.Second, 15*time.Second))
	w.dies(primary)
}

// cutOffAlone is a writer that is cut off from its partner, and a moment later from the ledger.
func cutOffAlone(w *World) {
	primary, ok := w.paired()
	if !ok {
		return
	}
	w.data[0].part(20 * time.Second)
	w.runTo(w.now + w.between(time.Second, 2*time.Second))
	w.cut(primary, 0, 20*time.Second)
	w.runTo(w.now + 12*time.Second)
	w.dies(primary)
}

// diesUnapplied crashes the primary when its standby has received writes, and applied none of them.
// No heartbeat is among those, so none shows that they are missing.
func (w *World) diesUnapplied() (standby *Server, ok bool) {
	primary, standby, ok := w.proved()
	last := len(w.data[0].heartbeats)
	if !ok || !w.awaits("a heartbeat is committed", func() bool { return len(w.data[0].heartbeats) > last }) {
		return nil, false
	}
	w.runTo(w.now + 50*time.Millisecond)
	standby.stuck = w.now + 8*time.Second
	w.runTo(w.now + 400*time.Millisecond)
	primary.n.halt("machine crashes")
	return standby, true
}

// appliesLate is a partner that takes over, and applies what it has received only after a while.
func appliesLate(w *World) {
	if standby, ok := w.diesUnapplied(); ok {
		w.awaits("the standby writes", standby.serves)
	}
}

// forgets is a partner whose server restarts, without what it has received, once it has the group.
func forgets(w *World) {
	standby, ok := w.diesUnapplied()
	if ok && w.awaits("the standby takes the group",
		func() bool { return w.data[0].record.Holder.Node == standby.n.name }) {
		standby.die("crashes")
		standby.received = nil
		w.runTo(w.now + 6*time.Second)
		w.repaired()
	}
}

// firstPromotionRefused is a ledger that says no once.
func firstPromotionRefused(w *World) {
	apply := w.ledger.apply
	w.ledger.apply = func(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
		if open, is := c.(arbiter.SetPrimary); is {
			open.RunID = ""
			w.ledger.apply, c = apply, open
		}
		return apply(r, c)
	}
	w.proved()
}

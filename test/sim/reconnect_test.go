package sim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/fence"
)

// reconnections is a world with outages of the ledger, after which nodes need their time to reach it.
func reconnections(p *Plan) {
	p.Reconnect, p.Mostly, p.Faults, p.Maintenances = 7*time.Second, outage, p.Faults/4, 0
}

// latestReturn is how late a node may be after an outage, and still beat before it is fenced.
func (p Plan) latestReturn() time.Duration { return max(p.Reconnect, p.Grace-p.TTL) }

// reconnects is that no fence begins while its target, which is well, can't have beaten since an
// outage.
func (a *Audit) reconnects(p *Process, s fence.Shot, target *Node) {
	l, began := a.w.ledger, a.intents[target.name].began
	if began > l.upAt && began < l.backAt[target]+claim.RenewInterval(a.w.plan.TTL) && l.upAt > 0 {
		a.w.fail("G3", "%v shoots %v, which is well, and needs %v to reconnect", p.boot, s.Boot, l.backAt[target]-l.upAt)
	}
}

// backSlowly is an outage of any length, in which nothing else goes wrong.
func backSlowly(w *World) {
	if w.begun(); w.Found == "" {
		w.outlasts(w.between(time.Second, 2*w.plan.TTL))
	}
}

// restartsAtTheReturn is an outage that the holder's peers see little or nothing of.
func restartsAtTheReturn(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	long := 2 * w.plan.TTL
	for _, n := range w.nodes {
		if n != holder {
			n.kill("daemon killed")
			w.after(long+w.between(0, 2*time.Second)-time.Second, n.start)
		}
	}
	w.outlasts(long)
}

// renewalsAreQueued is an outage after which the holder is the last to reconnect. The renewals that it
// sent as the outage began are agreed soon after the end.
func renewalsAreQueued(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	var queued []func()
	w.ledger.delays = func(c arbiter.Command, deliver func()) bool {
		renewal, is := c.(arbiter.Renew)
		if is = is && renewal.Boot.Node == holder.name; is {
			queued = append(queued, deliver)
		}
		return is
	}
	w.awaits("the holder renews its lease", func() bool { return len(queued) > 0 })
	long := 2 * w.plan.TTL
	w.after(long+time.Microsecond, func() {
		w.ledger.delays = nil
		for _, n := range w.nodes {
			w.ledger.backAt[n] = w.now
		}
		w.ledger.backAt[holder] = w.now + w.plan.Reconnect
		for i, deliver := range queued[:min(len(queued), 1+int(w.plan.Seed%3))] {
			w.after(w.plan.TTL/2+time.Duration(i)*100*time.Millisecond, deliver)
		}
	})
	w.outlasts(long)
}

// outlasts has an outage, after which g1 is up again and nobody was shot.
func (w *World) outlasts(long time.Duration) {
	w.outage(long)
	w.runTo(w.now + long + w.plan.latestReturn() + 2*w.plan.TTL)
	if up := w.upOn("g1"); w.audit.Shots > 0 || len(up) != 1 {
		w.fail("story", "%d shots after an outage of %v, and g1 is up on %v", w.audit.Shots, long, up)
	}
}

// crashesWithTheLeader is a pause of the ledger that breaks no connection. The fence begins within
// the bound of the guarantees all the same.
func crashesWithTheLeader(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	holder.halt("machine crashes")
	w.ledger.down = true
	w.after(w.upTo(w.plan.TTL/2), func() { w.ledger.down = false })
	w.runTo(w.now + w.silence()*1005/1000 + 100*time.Millisecond)
	if w.audit.intents[holder.name] == nil {
		w.fail("liveness", "nobody has begun to fence %s", holder.name)
	}
}

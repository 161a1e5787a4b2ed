package history

import (
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// leaving is why this node began to give a group up. The first cause counts, because a fault may
// pass during the demotion, and a planned demotion makes health checks fail.
type leaving struct {
	Began bool `json:"Began"`
	Fault bool `json:"Fault"`
}

// Leaves notes that this node is giving the group up, and returns whether a fault is the cause. A
// node that never brought the group up passes the outage's own cause on.
func (w *Stopwatch) Leaves(planned bool) (fault bool) {
	if o := w.outage; o != nil && o.Why != "" {
		return o.Kind == string(api.ChangeFailover)
	}
	if !w.leaving.Began {
		w.leaving = leaving{Began: true, Fault: !planned}
	}
	return w.leaving.Fault
}

// Keeps notes that this node has the group up, and is not giving it up.
func (w *Stopwatch) Keeps() { w.leaving = leaving{} }

// stall is since when a database takes no writes, although its addresses are up. It is zero while
// it does. Late says that it may have begun much earlier.
type stall struct {
	At   time.Duration `json:"At"`
	Late bool          `json:"Late"`
}

// Stalls notes whether the holder reports that its database takes no writes. hangs says that the
// server still responds, in which case the holder needs some time to notice.
func (w *Stopwatch) Stalls(now time.Duration, stalled, hangs bool) {
	if !stalled {
		w.stall = stall{}
	} else if w.stall.At == 0 {
		w.stall = stall{now, hangs || w.last.lateRenewal}
	}
}

// Restarted takes the state of the primary on this node. It returns a change when a server that
// has crashed accepts writes again, and the group has stayed. Otherwise it returns nil.
func (p *Publisher) Restarted(cl *snapshot.Cluster, w *Stopwatch, group string, crashed, writable bool) *arbiter.Change {
	switch {
	case p.every == 0 || w.outage != nil && w.outage.Why != "":
		w.crashedAt = 0
	case crashed && w.crashedAt == 0:
		w.crashedAt = cl.Now
	case writable && w.crashedAt != 0:
		c := arbiter.Change{
			At: time.Now().UnixMilli(), Groups: []string{group}, Count: 1, Epoch: w.last.group.Epoch, From: cl.Self, To: cl.Self,
			Kind: string(api.ChangeRestart), Why: "the database server crashed", PromoteMS: (cl.Now - w.crashedAt).Milliseconds(),
		}
		if s := w.stall; s.At != 0 && s.At <= w.crashedAt { // it hung first, or this daemon is new
			c.WaitMS, c.Partial = (w.crashedAt - s.At).Milliseconds(), s.Late
		}
		w.crashedAt = 0
		p.add(c)
		return &c
	}
	return nil
}

// Saved is the ongoing outages by group, for the next process. Its times are valid in one boot.
type Saved struct {
	Boot   arbiter.Boot           `json:"Boot"`
	Groups map[string]savedOutage `json:"Groups"`
}

type savedOutage struct {
	Outage  outage        `json:"Outage"`
	Leaving leaving       `json:"Leaving"`
	Entry   arbiter.Group `json:"Entry"`
	Pulse   claim.Pulse   `json:"Pulse"`
}

// NewSaved returns a set without outages.
func NewSaved(boot arbiter.Boot) Saved { return Saved{boot, map[string]savedOutage{}} }

// Add saves a group's outage, if it has one.
func (s *Saved) Add(group string, w *Stopwatch) {
	if w.outage == nil {
		return
	}
	one := savedOutage{Outage: *w.outage, Leaving: w.leaving, Entry: w.last.group}
	if w.outage.Why == "" { // later it isn't needed, and would change the file at every beat
		one.Pulse = w.last.pulse
	}
	s.Groups[group] = one
}

// Stopwatch returns a stopwatch that continues a group's saved outage, or else a new one.
func (s Saved) Stopwatch(boot arbiter.Boot, group string) Stopwatch {
	one, ongoing := s.Groups[group]
	if !ongoing || s.Boot != boot {
		return Stopwatch{}
	}
	last := sighting{group: one.Entry, pulse: one.Pulse, lateRenewal: true}
	return Stopwatch{started: true, outage: &one.Outage, leaving: one.Leaving, last: last}
}

// LostRouter is the active router of a group without a ledger, once it has fallen silent. A router
// that resigns or is preempted doesn't say why, so it reports its own failover; see [FailedRouter].
type LostRouter struct {
	name    string
	heardAt time.Duration
}

// Note takes the last advert of the router that this node is about to replace. A much older one
// means that this node was not listening, and may have missed a resignation.
func (l *LostRouter) Note(now time.Duration, name string, heardAt, downInterval time.Duration) {
	if silence := now - heardAt; silence >= downInterval && silence < 2*downInterval {
		*l = LostRouter{name, heardAt}
	}
}

// Replaced returns the failover once, when the group has come up on this node. Otherwise it
// returns nil.
func (l *LostRouter) Replaced(cl *snapshot.Cluster, serves bool) *arbiter.Change {
	lost := *l
	if lost.name == "" || !serves {
		return nil
	}
	*l = LostRouter{}
	return &arbiter.Change{
		From: lost.name, To: cl.Self, Kind: string(api.ChangeFailover), Why: lost.name + " stopped sending VRRP adverts",
		WaitMS: (cl.Now - lost.heardAt).Milliseconds(),
	}
}

// FailedRouter is this node as the holder of a group without a ledger, once a failed check has made it
// give the group up. The zero value is none.
type FailedRouter struct {
	Why       string
	At        time.Duration
	Preempted bool // the other router was active already
}

// Replaced returns the failover once, if another router is heard in time. Otherwise it returns nil.
func (f *FailedRouter) Replaced(now time.Duration, self, by string, within time.Duration) *arbiter.Change {
	failed := *f
	if *f = (FailedRouter{}); failed.Why == "" || now > failed.At+within {
		return nil
	}
	c := &arbiter.Change{From: self, To: by, Kind: string(api.ChangeFailover), Why: arbiter.Brief(failed.Why)}
	if !failed.Preempted {
		c.WaitMS = (now - failed.At).Milliseconds()
	}
	return c
}

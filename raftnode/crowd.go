package raftnode

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
)

const (
	// Up to fewGuests, their number is not what makes a ledger slow, and nothing is saved on them.
	fewGuests = 100

	beaconCost    = 5 * time.Millisecond // each guest adds this to the time between beacons
	rarestBeacons = 5 * time.Second
	longestWindow = 40 * time.Millisecond // for which beats are gathered into one entry

	// A level begins when the mean beat was too slow for so many periods in a row: longer than a
	// collection of garbage lasts. It ends calmAfter later.
	period                            = 250 * time.Millisecond
	busyBeat, busyPeriods             = 100 * time.Millisecond, 8
	overloadedBeat, overloadedPeriods = 200 * time.Millisecond, 4
	calmAfter                         = 20 * time.Second
)

// crowd counts this node's guests and measures how long their beats take. From both follows what
// the node leaves out so that leases are still renewed.
type crowd struct {
	guests atomic.Int64

	mu                 sync.Mutex
	level              wire.Strain
	eases              time.Time     // when the level falls
	begun              time.Time     // the current period
	sum                time.Duration // of its beats
	count              int
	slowRun, slowerRun int // periods in a row beyond busyBeat, and beyond overloadedBeat
}

func (c *crowd) large() bool { return c.guests.Load() > fewGuests }

// beaconEvery is the time between a guest's beacons, or 0 where they come at the usual pace.
func (c *crowd) beaconEvery() time.Duration {
	guests := c.guests.Load()
	if guests <= fewGuests {
		return 0
	}
	return min(time.Duration(guests)*beaconCost, rarestBeacons)
}

// window is how much longer than usual the first beat of an entry waits for others.
func (c *crowd) window() time.Duration {
	return longestWindow * c.beaconEvery() / rarestBeacons
}

// gather is how long a [crew] lets jobs collect.
func (c *crowd) gather() time.Duration { return c.window() / 8 }

// noteBeat records how long a guest's beat took.
func (c *crowd) noteBeat(now time.Time, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sum, c.count = c.sum+took, c.count+1
	if now.Sub(c.begun) < period {
		return
	}
	mean, periods := c.sum/time.Duration(c.count), int(min(now.Sub(c.begun)/period, 2)) // one long stall is no overload
	c.begun, c.sum, c.count = now, 0, 0
	if c.slowRun += periods; mean < busyBeat || !c.large() {
		c.slowRun = 0
	}
	if c.slowerRun += periods; mean < overloadedBeat || !c.large() {
		c.slowerRun = 0
	}
	switch {
	case c.slowerRun >= overloadedPeriods:
		c.level, c.eases = wire.Overloaded, now.Add(calmAfter)
	case c.slowRun >= busyPeriods: // an overload goes on: at half the rate there is still no room for the whole
		c.level, c.eases = max(c.level, wire.Busy), now.Add(calmAfter)
	}
}

func (c *crowd) strain(now time.Time) wire.Strain {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.level > wire.Calm && !now.Before(c.eases) {
		c.level, c.eases = c.level-1, c.eases.Add(calmAfter)
	}
	return c.level
}

// adopt takes the leader's strain, which outlasts an election.
func (c *crowd) adopt(heard time.Time, level wire.Strain) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.level, c.eases = level, heard.Add(calmAfter)
}

// strain is the leader's, which every reply from there names.
func (n *Node) strain() wire.Strain {
	if leader, _ := n.leader.get(); n.links[leader] != nil {
		n.crowd.adopt(n.links[leader].Heard())
	}
	return n.crowd.strain(time.Now())
}

// admits refuses a cluster that has no ledger here yet, while those that have one are served slowly.
func (n *Node) admits(space string) error {
	if n.crowd.strain(time.Now()) == wire.Calm || n.fsm.in(space).Index > 0 {
		return nil
	}
	return denied("the arbiters are at their capacity with %d nodes, and accept no new cluster: use other arbiters, or give these more processors or faster disks", n.crowd.guests.Load())
}

// overloadedTimeouts is by how much overloaded arbiters lengthen their time-outs. A pause is then
// most likely a lack of processor time, and an election would end all leases.
const overloadedTimeouts = 4

// adaptTimeouts gives Raft and the disk's monitor the time-outs for the present strain.
func (n *Node) adaptTimeouts(r *raft.Raft) {
	stretch, c := time.Duration(1), r.ReloadableConfig()
	if n.strain() == wire.Overloaded {
		stretch = overloadedTimeouts
	}
	n.guard.stretch(stretch)
	// An election that has begun is best over soon, and a leader must send as often as before.
	if leader, _ := n.leader.get(); leader == "" || leader == n.opt.Self {
		stretch = 1
	}
	if want := stretch * n.timing.Heartbeat; c.HeartbeatTimeout != want {
		c.HeartbeatTimeout, c.ElectionTimeout = want, want
		if err := r.ReloadConfig(c); err != nil {
			n.log.Warn("the time-outs of the ledger were not changed", "err", err)
		}
	}
}

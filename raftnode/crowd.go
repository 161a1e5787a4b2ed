package raftnode

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
)

const (
	// Up to fewGuests, their number is not what makes a ledger slow, and nothing is saved on them.
	fewGuests = 100

	beaconCost    = 5 * time.Millisecond // each guest adds this to the time between beacons
	rarestBeacons = 5 * time.Second
	longestWindow = 40 * time.Millisecond // for which beats are gathered into one entry

	// The strain rises by a step when the mean beat was slow in slowPeriods periods in a row. It
	// falls by a step when beats were quick for calmAfter.
	period         = 250 * time.Millisecond
	slowPeriods    = 2
	busyBeat       = 100 * time.Millisecond
	overloadedBeat = 200 * time.Millisecond
	calmAfter      = 20 * time.Second
)

// crowd counts this node's guests and measures how long their beats take. From both follows what
// the node leaves out so that leases are still renewed.
type crowd struct {
	guests atomic.Int64

	mu      sync.Mutex
	level   wire.Strain
	eases   time.Time     // when the level falls
	begun   time.Time     // the current period
	sum     time.Duration // of its beats
	count   int
	slowRun int // periods in a row that were too slow for the level
}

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

// noteBeat records how long a guest's beat took.
func (c *crowd) noteBeat(now time.Time, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sum, c.count = c.sum+took, c.count+1
	if now.Sub(c.begun) < period {
		return
	}
	mean := c.sum / time.Duration(c.count)
	c.begun, c.sum, c.count = now, 0, 0
	if mean >= overloadedBeat || mean >= busyBeat && c.level < wire.Overloaded {
		c.eases = now.Add(calmAfter)
	}
	slow := mean >= overloadedBeat || mean >= busyBeat && c.level == wire.Calm
	if c.slowRun++; !slow || c.guests.Load() <= fewGuests {
		c.slowRun = 0
	}
	if c.slowRun == slowPeriods {
		c.level, c.slowRun = min(c.level+1, wire.Overloaded), 0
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

// strain is the leader's, which every reply from there names.
func (n *Node) strain() wire.Strain {
	if leader, _ := n.leader.get(); n.links[leader] != nil {
		_, strain := n.links[leader].Heard()
		return strain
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

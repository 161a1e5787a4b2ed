package sim

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/test/sim/exception"
)

// chronicle compares the ledger's history and the failover events with what really happened.
type chronicle struct {
	last map[string]*servedBy   // by group
	gaps map[epochOf]*outageWas // the outage that ended with an epoch

	mu     sync.Mutex // daemons notify from their own goroutines
	events map[epochOf]int
	kinds  []notify.Kind
}

// servedBy is the last node that answered for a group.
type servedBy struct {
	boot  arbiter.Boot
	epoch uint64
	outageWas
	downAt time.Duration // 0 while it answers
}

type outageWas struct {
	node            string
	lasted          time.Duration
	silent, ordered bool // the holder lost the group without a release; it released it for a switchover
	// hidden is for how long late renewals arrived, although their boot no longer ran.
	hidden time.Duration
}

func (c *chronicle) check(w *World) {
	if c.last == nil {
		c.last, c.gaps = map[string]*servedBy{}, map[epochOf]*outageWas{}
	}
	for _, g := range w.groups {
		var up *address
		for _, n := range w.nodes {
			if n.answers(g) && (up == nil || n.kernel.up[g].epoch > up.epoch) {
				up = n.kernel.up[g]
			}
		}
		switch was := c.last[g]; {
		case up != nil && (was == nil || up.epoch > was.epoch):
			if was != nil && was.downAt != 0 {
				was.node, was.lasted = was.boot.Node, w.now-was.downAt
				c.gaps[epochOf{g, up.epoch}] = &was.outageWas
			}
			c.last[g] = &servedBy{boot: up.boot, epoch: up.epoch}
		case up != nil:
			was.downAt = 0
		case was != nil && was.downAt == 0:
			was.downAt = w.now
		}
	}
}

func (c *chronicle) notified(e notify.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.events == nil {
		c.events = map[epochOf]int{}
	}
	if e.Kind == notify.Failover {
		c.events[epochOf{plain(e.Group), e.Epoch}]++
	}
	c.kinds = append(c.kinds, e.Kind)
}

// sent counts the events of a kind that all nodes have sent.
func (c *chronicle) sent(kind notify.Kind) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(c.kinds), func(k notify.Kind) bool { return k != kind }))
}

// agreed notes how a holder lost its group, and judges the changes that a node publishes.
func (c *chronicle) agreed(w *World, cmd arbiter.Command, before arbiter.Record) {
	switch cmd := cmd.(type) {
	case arbiter.Renew:
		for _, was := range c.last {
			if was.boot == cmd.Boot && was.downAt != 0 && !w.machine(cmd.Boot).runs(cmd.Boot) {
				was.hidden = w.now - was.downAt
			}
		}
	case arbiter.Take:
		switch was, g := c.last[plain(cmd.Group)], before.Groups[cmd.Group]; {
		case was == nil || was.boot != g.Holder:
		case was.epoch == g.Epoch:
			was.silent = true
		default: // it took the group back, and then failed before it had it up
			was.ordered = false
		}
	case arbiter.Release:
		if was := c.last[plain(cmd.Group)]; was != nil && was.boot == cmd.Boot && was.epoch == cmd.Epoch {
			was.ordered = cmd.MovedTo != "" && !cmd.Fault
		}
	case arbiter.Publish:
		for _, change := range cmd.History.Changes() {
			if change.Count == 1 && change.Evidence != "" { // a restart in place shares its epoch
				c.judge(w, change)
			}
		}
	}
}

func (c *chronicle) judge(w *World, change arbiter.Change) {
	key, kind := epochOf{plain(change.Groups[0]), change.Epoch}, api.ChangeKind(change.Kind)
	c.mu.Lock()
	events := c.events[key]
	c.mu.Unlock()
	reported := time.Duration(change.DownMS()) * time.Millisecond
	tooShort := func(lasted time.Duration) bool { return reported < lasted*98/100-2*w.plan.longest() }
	switch was := c.gaps[key]; {
	case events > 1 || (events == 1) != (kind == api.ChangeFailover):
		w.fail("history", "%d failover events for %+v", events, change)
	case was == nil || change.Partial:
	case tooShort(was.lasted) && !w.excused(exception.OutageLooksShorter, !tooShort(was.lasted-was.hidden)):
		w.fail("history", "the group was down for %v, but the history has %+v", was.lasted, change)
	case was.silent && kind != api.ChangeFailover && kind != api.ChangeRestart, was.ordered && change.From == was.node && kind != api.ChangePlanned:
		w.fail("history", "the outage was %+v, but the history has %+v", *was, change)
	}
}

// TestTheHistoryIsTrue plays storms in which the nodes publish their history, so that the chronicle
// has something to judge.
func TestTheHistoryIsTrue(t *testing.T) {
	for name, k := range map[string]kind{
		"fence":     under(fenced, observed),
		"lease":     under(leased, observed, three),
		"restarts":  under(fenced, observed, restarts),
		"changes":   under(leased, observed, changes),
		"failsafe":  under(fenced, observed, withAbsences),
		"databases": under(fenced, observed, withDatabases),
	} {
		t.Run(name, func(t *testing.T) {
			for seed := *from; seed < *from+(*seeds+2)/3; seed += *step {
				if w := run(t, k.mixed(seed), tracer(), (*World).storm); w.Found != "" {
					t.Error(w.report(t))
				}
			}
		})
	}
}

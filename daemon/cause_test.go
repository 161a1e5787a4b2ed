package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/internal/problem"
)

// publishingWithArbiter is [cluster.publishing] with a third node, which only votes. The story must
// call what it returns.
func (c *cluster) publishingWithArbiter() (stop func()) {
	c.alter = func(_ string, o *daemon.Options) {
		o.PublishEvery, o.Nodes = ttl, append(o.Nodes, daemon.Node{Name: "arb", Arbiter: true})
		for i := range o.Groups {
			o.Groups[i].Promote = o.Groups[0].Promote
		}
	}
	o := daemon.Options{
		Node: "arb", Arbiter: true, TTL: ttl, Margin: margin, Clock: c.clock, PublishEvery: ttl,
		Boot:   arbiter.Boot{Node: "arb", Kernel: "boot-1", Incarnation: "i-arb"},
		Ledger: &replica{ledger: c.ledger, node: "arb", delay: 5 * time.Millisecond},
		Nodes:  []daemon.Node{{Name: "db1"}, {Name: "db2"}, {Name: "arb", Arbiter: true}},
	}
	for _, name := range append([]string{"db"}, c.shared...) {
		o.Groups = append(o.Groups, daemon.Group{Name: name, Protection: c.protection, Priority: priorities})
	}
	o.Groups[0].Unique = []string{"10.0.0.100"}
	d := mustNew(c.t, o)
	ctx, cancel := context.WithCancel(c.t.Context())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	c.held()
	c.machine["arb"] = &machine{name: "arb", running: &running{Daemon: d}}
	return func() {
		delete(c.machine, "arb")
		cancel()
		if err := <-done; err != nil {
			c.t.Error(err)
		}
	}
}

// failsOn lists the members that a node's status has a problem of.
func (c *cluster) failsOn(asked string, code problem.Code, text string) string {
	var nodes []string
	s := c.status(asked)
	for _, n := range s.Nodes {
		if n.Findings != nil {
			s.Problems = append(s.Problems, n.Findings.Problems...)
		}
	}
	for _, p := range s.Problems {
		if p.Code == code && p.ReportedBy == p.Node && strings.Contains(p.What, text) {
			nodes = append(nodes, p.Node)
		}
	}
	slices.Sort(nodes)
	return strings.Join(slices.Compact(nodes), " ")
}

func TestAStartThatFailsEverywhereIsShownSteadilyOnEveryNode(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		var broken atomic.Bool
		c.hook = func(_ context.Context, _, stage string, f hook.Facts) error {
			if stage == "promote" && broken.Load() {
				return fmt.Errorf("exit status 1: \x1b[31m[pid %d] bad directive", 7*f.Epoch)
			}
			return nil
		}
		defer c.publishingWithArbiter()()
		broken.Store(true)
		began, asked := time.Now(), c.now()
		_, err := c.switchover("arb", "db2")
		c.says(err, "db2 did not take over db: the promote hook failed", "bad directive", "not up on any node yet")
		c.about("the switchover", (c.now() - asked).Milliseconds(), 2*time.Second, commits)

		proposals, epoch := c.tape.count("ledger db2: publish"), c.db("arb").Epoch
		for range 130 {
			for _, node := range []string{"db1", "db2", "arb"} {
				c.want("failures on "+node, c.failsOn(node, problem.PromoteFailed, "bad directive"), "db1 db2")
				c.want("outages on "+node, len(c.status(node).Outages), 1)
			}
			time.Sleep(900 * time.Millisecond)
		}
		c.want("proposals while the group bounces", c.tape.count("ledger db2: publish"), proposals)
		c.want("it did bounce", c.db("arb").Epoch > epoch+5, true)
		for _, node := range []string{"db1", "db2", "arb"} {
			s := c.status(node)
			o := s.Outages[0]
			c.want("outage on "+node, fmt.Sprintln(o.Groups, o.From, o.Why, o.Failures), fmt.Sprintln("[db] db1 switchover to db2", s.Groups[0].Epoch-1))
			c.about("its beginning", o.Since.Sub(began).Milliseconds(), 0, commits)
			c.want("finished changes", len(s.History), 1)
			if !strings.Contains(o.Failure, "bad directive") || strings.Contains(o.Failure, "\x1b") {
				t.Errorf("the last attempt: %q", o.Failure)
			}
		}

		broken.Store(false)
		time.Sleep(time.Minute)
		other := map[string]string{"db1": "db2", "db2": "db1"}[c.db("arb").Holder]
		c.want("failures after a good start", c.failsOn("arb", problem.PromoteFailed, ""), other)
		c.want("outages after it", len(c.status("arb").Outages), 0)
		c.kill(other)
		time.Sleep(2 * takeover)
		c.want("failures of a silent node", c.failsOn("arb", problem.PromoteFailed, ""), "")
	})
}

func TestAnAddressThatCanNotBeBoundIsALastError(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.failKernel("db2", "bind")
		c.publishing()
		_, err := c.switchover("db1", "db2")
		c.says(err, "db2 did not take over db: bringing up the VIP failed", "no such device")
		time.Sleep(time.Second)
		c.want("failures", c.failsOn("db1", problem.PromoteFailed, "bringing up the VIP fails on db2"), "db2")
	})
}

func (c *cluster) failKernel(node, call string) {
	k := c.machine[node].kernel
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fail = func(what, _ string) error {
		if what == call {
			return errors.New("no such device")
		}
		return nil
	}
}

// busy makes the first demote hooks of db1 fail.
func (c *cluster) busy(times int32) {
	var runs atomic.Int32
	c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
		if node == "db1" && stage == "demote" && runs.Add(1) <= times {
			return errors.New("exit status 32: target is busy")
		}
		return nil
	}
}

const busyUnmount = "the demote hook failed: exit status 32: target is busy"

func TestTheReasonOfADirtyReleaseOutlivesItsNode(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.busy(100)
		defer c.publishingWithArbiter()()
		a, err := c.switchover("arb", "db2")
		c.want("error", err, nil)
		c.want("cost", a.Cost(), "db1 was fenced (powered off) during the switchover, because "+busyUnmount)
		for _, node := range []string{"db2", "arb"} {
			c.want("history", c.lastChange(node, 2).Why, "switchover to db2; on db1, "+busyUnmount)
			c.want("the fence's reason", c.status(node).Fences[0].Reason, busyUnmount)
			c.want("failures of a fenced node", c.failsOn(node, problem.DemoteFailed, ""), "")
		}
	})
}

func TestAStopThatSucceedsLaterCostsNoPower(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.busy(1)
		c.publishing()
		answer := make(chan api.SwitchoverAnswer, 1)
		go func() {
			a, _ := c.switchover("db2", "db2")
			answer <- a
		}()
		time.Sleep(2 * time.Second)
		c.want("failures meanwhile", c.failsOn("db2", problem.DemoteFailed, "target is busy"), "db1")
		c.want("cost", (<-answer).Cost(), "the switchover was delayed on db1, because "+busyUnmount)
		time.Sleep(2 * time.Second)
		c.want("failures afterwards", c.failsOn("db2", problem.DemoteFailed, ""), "")

		// A later fence has nothing to do with that stop.
		a, err := c.switchover("db2", "db1")
		c.want("the way back", fmt.Sprint(a.Cost(), err), "<nil>")
		c.kill("db1")
		c.await("db2 binds db epoch 4", 5*takeover)
		c.want("the fence's reason", c.status("db2").Fences[0].Reason, "")
		c.want("history", c.lastChange("db2", 4).Why, "db1 stopped responding")
	})
}

// A node that can't remove its address never releases the group, so only its findings tell.
func TestAFenceHasTheLastErrorOfANodeThatMadeNoRelease(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.publishing()
		c.failKernel("db1", "unbind")
		const why = "taking down the VIP failed: no such device"
		_, err := c.switchover("db2", "db2")
		c.says(err, "was not done", why)
		c.kill("db1")
		c.await("db2 binds db", 5*takeover)
		c.want("the fence's reason", c.status("db2").Fences[0].Reason, why)
		c.want("history", c.lastChange("db2", 2).Why, "db1 stopped responding; on db1, "+why)
	})
}

func TestAnOutageWhoseFenceFailsIsListedOnTheArbiter(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.unplanned = true
		defer c.publishingWithArbiter()()
		time.Sleep(time.Minute)
		c.want("outages of a calm cluster", len(c.status("arb").Outages), 0)
		c.kill("db1")
		crashed := time.Now()
		time.Sleep(time.Minute)
		for _, node := range []string{"db2", "arb"} {
			all := c.status(node).Outages
			if len(all) != 1 {
				t.Fatalf("on %s: %+v", node, all)
			}
			c.want("outage", all[0].Text(), "went down on db1, still down: db1 stopped responding; 6 attempts failed "+
				"(the last on db2: fencing of db1 failed: no fence device is configured for db1)")
			c.about("its beginning", crashed.Sub(all[0].Since).Milliseconds(), interval/2, interval/2+commits)
		}
	})
}

func TestManyGroupsThatFailAlikeAreAllExplained(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		for i := range 120 {
			c.shared = append(c.shared, fmt.Sprintf("customer-%03d-orders", i))
		}
		c.hook = func(_ context.Context, _, stage string, f hook.Facts) error {
			if stage == "promote" && f.Group != "db" {
				return errors.New("no unit " + f.Group)
			}
			return nil
		}
		defer c.publishingWithArbiter()()
		time.Sleep(2 * time.Second)
		proposals := c.tape.count("ledger db2: publish")
		for range 4 {
			s := c.status("arb")
			for _, g := range s.Groups[1:] {
				c.want("cause", g.Verdict.Cause.What, "the promote hook fails on db1 and db2 (no unit "+g.Name+")")
			}
			if t.Failed() {
				t.FailNow()
			}
			time.Sleep(700 * time.Millisecond)
		}
		c.want("proposals", c.tape.count("ledger db2: publish"), proposals)
	})
}

func TestASwitchoverEndsSoonWhenItsTargetDies(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			if node == "db2" && stage == "promote" {
				time.Sleep(2 * time.Second)
			}
			return nil
		}
		c.publishing()
		failed := make(chan error, 1)
		go func() {
			_, err := c.switchover("db1", "db2")
			failed <- err
		}()
		time.Sleep(time.Second)
		c.kill("db2")
		c.says(<-failed, "db2 did not take over db: the node stopped responding")
	})
}

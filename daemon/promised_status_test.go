package daemon_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

const withoutLedger = "db is up on db1; no failover is possible: db1 has no quorum, and keeps serving in failsafe mode"

// heldByPromises has db1 hold the group while these nodes have lost the ledger for a minute. The
// result is the daemon that db1 asks; with nil it reaches none.
func (c *cluster) heldByPromises(lost ...string) *atomic.Pointer[daemon.Daemon] {
	successor := &atomic.Pointer[daemon.Daemon]{}
	c.alter = func(_ string, o *daemon.Options) {
		o.PublishEvery = ttl
		o.AskSuccessor = func(ctx context.Context, _ string, r claim.PromiseRequest) (claim.Promise, error) {
			if d := successor.Load(); d != nil {
				return d.Promise(ctx, r)
			}
			return claim.Promise{}, errors.New("no route")
		}
	}
	c.held()
	successor.Store(c.machine["db2"].running.Daemon)
	for _, node := range lost {
		c.machine[node].running.replica.set(silent)
	}
	time.Sleep(time.Minute)
	return successor
}

func TestAHoldWithoutTheLedgerIsShownByBothAndNotifiedOnce(t *testing.T) {
	for _, lost := range [][]string{{"db1"}, {"db1", "db2"}} {
		story(t, func(t *testing.T, c *cluster) {
			c.heldByPromises(lost...)
			for _, node := range []string{"db1", "db2"} {
				s := c.status(node)
				g, holder := s.Groups[0], s.Nodes[0]
				if !strings.HasPrefix(g.Headline(), "! "+withoutLedger) || !g.Failsafe || !holder.Failsafe || holder.Silent || len(s.Outages) > 0 {
					t.Errorf("%v lost the ledger, and %s says %+v", lost, node, s)
				}
				c.want("the exit code", s.ExitCode(), api.ExitHeld)
				c.want("with --require-failover", s.FailoverExitCode(), api.ExitNoFailover)
				c.want("the first problem", s.Problems[0].Code, problem.HeldWithoutLedger)
				for _, p := range s.Problems[1:] {
					c.want("another problem", p.What, "no leader is known")
				}
			}
			for _, node := range lost {
				c.machine[node].running.replica.set(reachable)
			}
			time.Sleep(time.Minute)
			c.want("afterwards", c.status("db2").FailoverExitCode(), api.ExitHeld)
			c.compare("the events", c.tape.ordered("verdict", "db1 notifies alarm", "db2 notifies alarm"),
				[]string{"verdict from db1: no-failover: " + withoutLedger, "verdict from db1: recovered"})
		})
	}
}

func TestAHoldThatEndsIsAnAlarmAndOnlyThenAnOutage(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.heldByPromises("db1", "db2").Store(nil)
		time.Sleep(2 * ttl)
		c.compare("the alarms", c.tape.ordered("db1 notifies alarm", "db2 notifies alarm"), []string{"db1 notifies alarm: db1 could not stay in failsafe mode"})
		c.want("the status says why", slices.ContainsFunc(c.status("db1").Problems, func(p api.Problem) bool { return p.Code == problem.PromiseMissed }), true)
		for _, node := range []string{"db1", "db2"} {
			c.want("the exit code", c.status(node).ExitCode(), api.ExitCantTell)
			c.machine[node].running.replica.set(reachable)
		}
		time.Sleep(time.Minute)
		last := c.status("db2").History[0]
		if down := time.Duration(last.DownMS) * time.Millisecond; last.Epoch < 2 || down < ttl || down > 6*ttl {
			t.Errorf("the history has %+v", last)
		}
	})
}

func TestNoCommandTakesAPromisedHolderForDead(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.heldByPromises("db1")
		ctx, began := t.Context(), c.now()
		refused := func(what string, err error) {
			if err == nil || !strings.Contains(err.Error(), "in failsafe mode") {
				t.Errorf("%s: %v", what, err)
			}
		}
		for _, node := range []string{"db1", "db2"} {
			d := c.machine[node].running
			refused("confirm", d.FenceConfirm(ctx, api.ConfirmRequest{Node: "db1", Operator: "ann", Reason: "silent"}))
			refused("confirm --former", d.FenceConfirm(ctx, api.ConfirmRequest{Node: "db1", Operator: "ann", Reason: "silent", Former: true}))
			refused("standby", d.OutOfService(ctx, api.OutOfServiceRequest{Node: "db1", On: true, Operator: "ann", Reason: "work"}))
			_, err := d.Switchover(ctx, api.SwitchoverRequest{Group: "db", Force: true})
			refused("switchover", err)
		}
		order := api.FenceOffRequest{Node: "db1", Operator: "ann", Reason: "silent"}
		_, err := c.machine["db2"].running.FenceOff(ctx, order)
		refused("fence off", err)
		c.want("the time that they took", c.now()-began, time.Duration(0))
		order.Force, order.DryRun = true, true
		_, err = c.machine["db2"].running.FenceOff(ctx, order)
		c.want("fence off --force", err, nil)
	})
}

package daemon_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

func (c *cluster) powerCycle(on, node string) (api.FenceOffAnswer, error) {
	return c.machine[on].running.FenceOff(c.t.Context(), api.FenceOffRequest{Node: node, Operator: "ann", Reason: "drill", ThenOn: true})
}

// lastFence is the newest entry of the history.
func (c *cluster) lastFence(on string) string {
	f := c.status(on).Fences[0]
	return strings.Join([]string{f.State, f.Outcome, f.Target, f.By, f.Group, f.Operator}, " ")
}

func TestFencedMachineGetsItsPowerBackWhenTheGroupIsUp(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.powerOn = []string{"db1"}
		c.held()
		c.kill("db1")
		c.await("db2 switches db1 on", time.Minute)
		want := []string{
			"db2 shoots db1 for db epoch 2", "ledger db2: clear db of db1/boot-1.i-db1 by db2/boot-1.i-db2 epoch 2: power-off-verified <nil>",
			"db2 promote db epoch 2", "db2 binds db epoch 2", "db2 announces db", "db2 switches db1 on for db epoch 2",
		}
		got := c.tape.ordered("db2 shoots", "ledger db2: clear", "db2 promote", "db2 binds", "db2 announces", "db2 switches")
		got = append(got[:5:5], got[len(got)-1]) // the burst of announcements goes on beside it
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		time.Sleep(time.Second)
		c.want("history", c.lastFence("db2"), "on on db1 db2 db ")
		c.start("db1")
		time.Sleep(time.Minute)
		c.want("switched on", c.tape.count("db2 switches"), 1)
		c.want("up on db2", c.upOn("db2"), true)
	})
}

func TestARestartedFencingDaemonWaitsOnlyForAMachineWithPower(t *testing.T) {
	for _, obeys := range []bool{true, false} {
		story(t, func(t *testing.T, c *cluster) {
			c.alter = func(_ string, o *daemon.Options) { o.ReconnectGrace = 30 * time.Second }
			c.held()
			time.Sleep(ttl)
			c.machine["db1"].bmc.set(func(b *bmc) { b.stuck = !obeys })
			c.kill("db1")
			c.await("db2 shoots db1", 2*takeover)
			c.kill("db2")
			c.start("db2")
			time.Sleep(4 * takeover)
			c.want("up on db2", c.upOn("db2"), obeys)
			if !obeys {
				c.says(c.problemOf("db2", problem.NotProvedOff), "waits until db1 has had time to reconnect")
			}
		})
	}
}

func TestNodeStandbyEndsTheAttemptsToSwitchOn(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.powerOn = []string{"db1"}
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.dead = true })
		c.kill("db1")
		time.Sleep(5 * time.Minute)
		c.says(c.problemOf("db2", problem.NodeLeftOff), "node standby")
		standby := api.OutOfServiceRequest{Node: "db1", On: true, Operator: "ann", Reason: "replacing a DIMM"}
		c.want("the command", c.machine["db2"].running.OutOfService(t.Context(), standby), nil)
		c.want("power is owed", c.status("db2").Nodes[0].PowerOwed, false)
		tried := c.tape.count("db2 switches")
		time.Sleep(5 * time.Minute)
		c.want("tried after the command", c.tape.count("db2 switches"), tried)
		c.want("the warning", c.problemOf("db2", problem.NodeLeftOff).What, "")
	})
}

func TestMachineThatDoesNotComeBackIsTriedUntilAnOperatorObjects(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.powerOn = []string{"db1"}
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.dead = true })
		c.kill("db1")
		c.await("db2 switches db1 on", time.Minute)
		c.says(c.status("db2").Groups[0].Verdict.Cause, "solevip will power db1 on again")
		time.Sleep(5 * time.Minute)
		c.want("history", c.lastFence("db2"), "left-off not-on db1 db2 db ")
		c.says(c.problemOf("db2", problem.NodeLeftOff), "db1 has not rejoined", "keeps trying")
		_, err := c.powerCycle("db2", "db1")
		c.says(err, "db1 has yet to be powered on again")

		tried := c.tape.count("db2 switches")
		time.Sleep(time.Minute)
		c.want("tried again", c.tape.count("db2 switches") > tried, true)
		_, err = c.fenceOff("db2", "db1", false)
		c.want("the order", err, nil)
		tried = c.tape.count("db2 switches")
		time.Sleep(5 * time.Minute)
		c.want("tried after the order", c.tape.count("db2 switches"), tried)
		c.want("the warning", c.problemOf("db2", problem.NodeLeftOff).What, "")
		c.want("up on db2", c.upOn("db2"), true)
	})
}

func TestMachineThatWasOffIsLeftOff(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.powerOn = []string{"db1"}
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOff })
		c.cutOff(c.machine["db1"])
		c.kill("db1")
		c.await("db2 announces db", time.Minute)
		time.Sleep(time.Minute)
		c.want("switched on", c.tape.count("db2 switches"), 0)
		_, err := c.powerCycle("db2", "db1")
		c.says(err, "has already been fenced")
	})
}

func TestOrderedFenceLeavesTheMachineOff(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.powerOn = []string{"db1", "db2"}
		c.held()
		if _, err := c.fenceOff("db2", "db1", true); err != nil {
			t.Fatal(err)
		}
		c.await("db2 binds db epoch 2", time.Minute)
		time.Sleep(time.Minute)
		c.want("switched on", c.tape.count("db2 switches"), 0)
		c.want("shots", c.tape.count("db2 shoots"), 1)
	})
}

func TestOperatorsPowerCycle(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.silences(c.machine["db2"].bmc, "db2")
		a, err := c.powerCycle("db1", "db2")
		if err != nil {
			t.Fatal(err)
		}
		c.want("outcome", a.Outcome+" then "+a.Then, "off then on")
		want := []string{
			"ledger db1: note", "db1 shoots db2", "ledger db1: clear", "db1 switches db2", "ledger db1: report",
		}
		got := c.tape.ordered(want...)
		for i := range got {
			got[i] = strings.Join(strings.Fields(got[i])[:3], " ")
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		c.want("history", c.lastFence("db1"), "on on db2 db1  ann")
		c.want("up on db1", c.upOn("db1"), true)
	})
}

func TestPowerCycleNeedsDevicesThatSwitchOn(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.onlyOff = true
		c.held()
		_, err := c.powerCycle("db1", "db2")
		c.says(err, "db2 could not be powered on again", "bmc db2: this fence device can't power a node on", "solevip fence off db2")
		c.want("shots", c.tape.count("db1 shoots"), 0)
	})
}

// The device obeys slowly: by the time that the order is carried out, the group has become this node's
// own. It waits for the order's proof, and shoots no second time.
func TestOrderAndClaimAreOneShot(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.shared = []string{"web"} // another group, on db1 as well
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.lag = 4 * time.Second })
		ordered := make(chan error, 1)
		go func() {
			_, err := c.fenceOff("db2", "db1", true)
			ordered <- err
		}()
		time.Sleep(100 * time.Millisecond)
		c.kill("db1")
		c.await("db2 binds db epoch 2", time.Minute)
		if err := <-ordered; err != nil {
			t.Error(err)
		}
		c.await("db2 binds web", time.Minute)
		c.want("shots", c.tape.count("db2 shoots"), 1)
	})
}

func TestAFencedNodeThatHasPowerAgainIsNotShownAsOff(t *testing.T) {
	for _, by := range []string{"solevip", "an operator"} {
		story(t, func(t *testing.T, c *cluster) {
			if by == "solevip" {
				c.powerOn = []string{"db1"}
			}
			defer c.publishingWithArbiter()()
			c.kill("db1")
			c.await("db2 announces db", time.Minute)
			shown := func(state, remedy string) {
				t.Helper()
				for _, node := range []string{"db2", "arb"} {
					s := c.status(node)
					db1 := s.Nodes[slices.IndexFunc(s.Nodes, func(n api.Machine) bool { return n.Name == "db1" })]
					c.want("switched on by "+by+", seen from "+node, db1.State(), state)
					c.says(s.Groups[0].Verdict.Cause, remedy)
					c.says(s.Problems[0], remedy)
				}
			}
			time.Sleep(5 * time.Second)
			if by != "solevip" {
				shown("fenced, off", "power it on")
				c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
				time.Sleep(time.Minute)
			}
			shown("fenced, powered on again", "wait until db1 has booted")
		})
	}
}

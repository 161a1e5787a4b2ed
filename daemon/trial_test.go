package daemon_test

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

// testedDevices is what the ledger has once both nodes have passed fence test --shoot.
func testedDevices() map[string]map[string]arbiter.Device {
	return map[string]map[string]arbiter.Device{
		"db1": {"trial 00000000 of bmc db1": {Identity: "passed"}},
		"db2": {"trial 00000000 of bmc db2": {Identity: "passed"}},
	}
}

// silences makes a device cut a node's daemon off from the ledger together with its power.
func (c *cluster) silences(device *bmc, node string) {
	m := c.machine[node]
	device.set(func(b *bmc) {
		b.cutOff = func() {
			c.cutOff(m)
			m.running.replica.set(silent)
		}
	})
}

func TestDeviceWithoutIdentityIsATaskUntilItsTestPasses(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		strip, outlet := &bmc{tape: c.tape, target: "strip", power: fence.PowerOn, cutOff: func() {}}, "5"
		c.alter = func(node string, o *daemon.Options) {
			o.PublishEvery = time.Second
			if node == "db1" {
				o.Fencing["db2"], _ = fence.NewPlan([]fence.Level{{c.machine["db2"].bmc}, {strip}}, fence.Budgets{})
				o.Fencing["db2"].SetOutlet(strip, outlet)
			}
		}
		const command = "solevip fence test db2 --shoot --level 2"
		wantTask := func(when, want string) {
			time.Sleep(10 * time.Second)
			for _, node := range []string{"db1", "db2"} {
				c.want(when+", on "+node, c.problemOf(node, problem.FenceUnverified).Command, want)
			}
		}
		shoot := func(level int) error {
			_, err := c.machine["db1"].running.FenceOff(t.Context(), api.FenceOffRequest{Node: "db2", Operator: "ann", Reason: "test", ThenOn: true, Level: level})
			return err
		}
		c.held()
		wantTask("at first", command)
		c.says(shoot(3), "db2 has no fence level 3")

		c.says(shoot(2), "db2 keeps renewing its lease", "the power is on again")
		c.want("the other machine's power", strip.power, fence.PowerOn)
		c.want("declared dead", c.ledger.record().Nodes["db2"].Fenced, false)
		wantTask("with a wrong outlet", command)
		checks, _ := c.machine["db1"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db2", Operator: "ann", Replaced: true})
		c.want("the check fails", checks[1].Error != "" && checks[1].NeedsShoot, true)

		c.silences(strip, "db2")
		c.want("the test", shoot(2), nil)
		c.kill("db2")
		c.kill("db1")
		c.start("db1", "db2")
		wantTask("after the test and a restart", "")

		outlet = "6"
		c.kill("db1")
		c.start("db1")
		wantTask("with another outlet", command)
	})
}

func TestAFailoverIsNoTestAndTheStatusSaysSo(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		delete(c.ledger.rec.Devices, "db1")
		c.held()
		c.kill("db1")
		c.await("db2 binds db", 2*takeover)
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
		c.machine["db1"].boot++
		c.start("db1")
		time.Sleep(10 * time.Second)
		c.says(c.problemOf("db2", problem.FenceUnverified), "has fenced db1 in a failover, but only a test", "--shoot")
	})
}

func TestDeviceThatFailedItsTestIsNotUsed(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.cutOff = func() {} }) // another machine's outlet
		_, err := c.machine["db2"].running.FenceOff(t.Context(), api.FenceOffRequest{Node: "db1", Operator: "ann", Reason: "test", ThenOn: true, Force: true})
		c.says(err, "db1 keeps renewing its lease")
		time.Sleep(2 * time.Minute)
		c.want("the check", c.status("db2").Nodes[0].FencePaths[0].Code, problem.FenceFalseOff)
		c.kill("db1")
		time.Sleep(time.Minute)
		c.want("up on db2", c.upOn("db2"), false)
		c.want("shots", c.tape.count("db2 shoots"), 1)
	})
}

func TestAlreadyOffAgainstSignsOfLife(t *testing.T) {
	for _, row := range []struct {
		name        string
		port, pings bool
		within      time.Duration // of the takeover; 0: there is none
	}{
		{"a machine that is off", false, false, takeover + 100*time.Millisecond},
		{"a firewall that rejects", true, false, takeover + 1200*time.Millisecond},
		{"a BMC that shares the address", false, true, takeover + 1200*time.Millisecond},
		{"a kernel that runs", true, true, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.answers["db1"] = row.port
				c.alter = func(_ string, o *daemon.Options) {
					o.Pings = func(ctx context.Context, _ string) bool {
						if !row.pings {
							<-ctx.Done()
						}
						return row.pings
					}
				}
				c.held()
				c.machine["db1"].bmc.set(func(b *bmc) { b.power, b.stuck = fence.PowerOff, true })
				c.kill("db1")
				if row.within > 0 {
					c.await("db2 binds db", row.within)
				} else {
					time.Sleep(2 * time.Minute)
					c.want("up on db2", c.upOn("db2"), false)
					c.want("cause", c.status("db2").Fences[0].Code, problem.FenceFalseOff)
				}
				c.want("commanded", c.tape.count("db2 shoots") > 0, row.port || row.pings)
			})
		})
	}
}

func TestOrderDisbelievesOffWhileItsTargetRenews(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.machine["db2"].bmc.set(func(b *bmc) { b.power, b.stuck = fence.PowerOff, true })
		_, err := c.fenceOff("db1", "db2", false)
		c.says(err, "reports off, but db2 keeps renewing its lease")
		c.want("shots", c.tape.count("db1 shoots db2"), 1)
	})
}

func TestCheckFindsFalseOffOfANodeWithoutDaemon(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.answers["db2"] = true
		c.alter = func(_ string, o *daemon.Options) { o.Pings = o.Reachable }
		c.held()
		c.kill("db2")
		c.machine["db2"].bmc.set(func(b *bmc) { b.power = fence.PowerOff })
		time.Sleep(2 * time.Minute)
		c.want("cause", c.status("db1").Nodes[1].FencePaths[0].Code, problem.FenceFalseOff)
	})
}

// The device resets the machine, so the target has a new boot while the first order is under way.
func TestASecondOrderWaitsForTheFirst(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.machine["db2"].bmc.set(func(b *bmc) { b.stuck = true })
		first := make(chan error, 1)
		go func() {
			_, err := c.powerCycle("db1", "db2")
			first <- err
		}()
		c.await("db1 shoots db2", time.Minute)
		c.kill("db2")
		c.machine["db2"].boot++
		c.start("db2")
		time.Sleep(10 * time.Second)
		_, err := c.powerCycle("db1", "db2")
		c.says(err, "db2 is being fenced by this node already")
		c.says(<-first, "db2 is not confirmed powered off", "the power is on again")
	})
}

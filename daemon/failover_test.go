package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/fence"
)

// events counts the notifications of a kind, from both nodes.
func (c *cluster) events(kind api.ChangeKind) int {
	return c.tape.count("db1 notifies "+string(kind)) + c.tape.count("db2 notifies "+string(kind))
}

func (c *cluster) mustStop(names ...string) {
	c.t.Helper()
	for _, name := range names {
		if err := c.stop(name); err != nil {
			c.t.Fatal(err)
		}
	}
}

type diskError struct{}

func (diskError) Error() string { return "input/output error" }

func (diskError) Fatal() {}

func TestAFailedCheckIsAFailoverWithoutALedger(t *testing.T) {
	for _, weight := range []int{0, -150} {
		story(t, func(t *testing.T, c *cluster) {
			c.protection = arbiter.ProtectVRRP
			services := checked(c, health.Options{Name: "web", Interval: time.Second, Timeout: time.Second, Fall: 1, Rise: 1, Weight: weight})
			c.start("db1", "db2")
			time.Sleep(time.Minute)
			c.want("up on db1", c.upOn("db1"), true)
			services["db1"].set(errors.New("down"))
			time.Sleep(time.Minute)
			c.want("up on db2", c.upOn("db2"), true)
			c.want("events", c.tape.count("db1 notifies failover: db failed over from db1 to db2"), 1)
			services["db1"].set(nil)
			time.Sleep(time.Minute)
			c.mustStop("db2")
			time.Sleep(time.Minute)
			c.want("events after a failback or a stop", c.events(api.ChangeFailover), 1)
		})
	}
}

func TestOnlyAFaultIsAFailover(t *testing.T) {
	for name, row := range map[string]struct {
		want  api.ChangeKind
		cause func(c *cluster, db1 *service)
	}{
		"a crash":        {api.ChangeFailover, func(c *cluster, _ *service) { c.kill("db1") }},
		"a cut cable":    {api.ChangeFailover, func(c *cluster, _ *service) { c.machine["db1"].running.replica.set(silent) }},
		"a failed check": {api.ChangeFailover, func(_ *cluster, db1 *service) { db1.set(errors.New("down")) }},
		"a stop after a fatal error": {api.ChangeFailover, func(c *cluster, _ *service) {
			c.machine["db1"].running.stop(diskError{})
			_ = c.stop("db1") // it returns that error
		}},
		"an orderly stop": {api.ChangePlanned, func(c *cluster, _ *service) { c.mustStop("db1") }},
		"a switchover": {api.ChangePlanned, func(c *cluster, _ *service) {
			_, err := c.switchover("db1", "db2")
			c.want("error", err, nil)
		}},
		"a standby": {api.ChangePlanned, func(c *cluster, _ *service) {
			request := api.OutOfServiceRequest{Node: "db1", On: true, Operator: "ann", Reason: "new disks"}
			c.want("error", c.machine["db2"].running.OutOfService(c.t.Context(), request), nil)
		}},
		"a stop of all daemons that ends the quorum": {api.ChangePlanned, func(c *cluster, _ *service) {
			c.mustStop("db2")
			c.machine["db1"].running.replica.set(silent)
			c.mustStop("db1")
			c.start("db1", "db2")
		}},
		"a killed daemon that returns too late": {api.ChangeRestart, func(c *cluster, _ *service) {
			c.mustStop("db2")
			c.kill("db1")
			time.Sleep(2 * ttl)
			c.start("db1")
			time.Sleep(3 * takeover)
			c.start("db2")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.protection = arbiter.ProtectLease
				services := checked(c, health.Options{Name: "web", Interval: time.Second, Timeout: time.Second, Fall: 1, Rise: 1})
				c.publishing()
				c.want("the first", c.lastChange("db2", 1).Kind, api.ChangeStart)
				row.cause(c, services["db1"])
				time.Sleep(3 * takeover)
				c.replace("db2") // a reload repeats nothing
				c.want("kind", c.lastChange("db2", 2).Kind, row.want)
				for _, kind := range []api.ChangeKind{api.ChangeFailover, api.ChangeRestart} {
					c.want("events "+string(kind), c.events(kind), map[api.ChangeKind]int{row.want: 1}[kind])
				}
			})
		})
	}
}

func TestABlockedFailoverKeepsItsStartAndCause(t *testing.T) {
	for name, interrupt := range map[string]func(c *cluster){
		"a reload":  func(c *cluster) { c.replace("db2") },
		"a restart": func(c *cluster) { c.mustStop("db2"); time.Sleep(20 * time.Second); c.start("db2") },
		"a kill":    func(c *cluster) { c.kill("db2"); c.start("db2") },
		"a reboot":  func(c *cluster) { c.mustStop("db2"); c.cutOff(c.machine["db2"]); c.start("db2") },
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.publishing()
				device := c.machine["db1"].bmc
				device.set(func(b *bmc) { b.power = fence.PowerUnknown })
				c.kill("db1")
				crashed := c.now()
				time.Sleep(45 * time.Second)
				interrupt(c)
				device.set(func(b *bmc) { b.power = fence.PowerOn })
				up := c.await("db2 binds db", time.Minute)
				got := c.lastChange("db2", 2)
				if c.want("at least", got.Partial, name == "a reboot"); !got.Partial {
					c.about("down", got.DownMS, up-crashed, interval+commits)
					c.about("wait", got.WaitMS, takeover, commits)
				}
				c.want("cause", got.Why, "db1 stopped responding")
				c.want("delay", strings.HasPrefix(got.Failure, "db2: fencing of db1 failed: bmc db1: no route to host"), true)
				c.want("events", c.events(api.ChangeFailover), 1)
			})
		})
	}
}

// db2 sees db1's last beats only when it is back, long after they were sent.
func TestAnOutageThatBeganUnseenLastedAtLeastSoLong(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.publishing()
		c.machine["db2"].running.replica.set(silent)
		time.Sleep(time.Minute)
		c.kill("db1")
		time.Sleep(time.Minute)
		c.machine["db2"].running.replica.set(reachable)
		c.await("db2 binds db", time.Minute)
		got := c.lastChange("db2", 2)
		c.want("a lower bound", got.Partial && got.DownMS <= c.lastGap().Milliseconds()+ttl.Milliseconds(), true)
	})
}

func TestTheHistoryNamesARestoreOfTheLedger(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.publishing()
		if _, err := c.switchover("db1", "db2"); err != nil {
			t.Fatal(err)
		}
		c.lastChange("db2", 2)
		c.ledger.mu.Lock()
		c.ledger.rec = arbiter.Restored(c.ledger.rec)
		c.ledger.mu.Unlock()
		time.Sleep(3 * takeover)
		got := c.lastChange("db2", 3)
		c.want("cause", got.Cause(), "the ledger was restored from a backup")
		c.want("kind", got.Kind, api.ChangePlanned)
	})
}

func TestTheDeathOfASwitchoversTargetIsAFailover(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, _, stage string, _ hook.Facts) error {
			time.Sleep(map[string]time.Duration{"promote": time.Second}[stage])
			return nil
		}
		c.publishing()
		go func() { _, _ = c.switchover("db1", "db2") }()
		c.await("db2 promote db epoch 2", ttl)
		c.kill("db2")
		c.await("db1 binds db epoch 3", 5*takeover)
		got := c.lastChange("db1", 2)
		c.want("change", fmt.Sprintln(got.Kind, got.From, got.Why), "failover db2 db2 stopped responding\n")
		c.about("down", got.DownMS, c.lastGap(), commits)
		c.want("events", c.events(api.ChangeFailover), 1)
	})
}

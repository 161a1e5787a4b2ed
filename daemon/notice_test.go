package daemon_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/fence"
)

// notified holds what the nodes notified of since the last call against how each is to begin.
func (c *cluster) notified(name string, want ...string) {
	c.t.Helper()
	c.compare(name, c.newNotices(), want)
}

// newNotices are those since the last look.
func (c *cluster) newNotices() []string {
	all := c.tape.ordered("db1 notifies", "db2 notifies")
	defer func() { c.notices = len(all) }()
	return slices.Clone(all[c.notices:])
}

func (c *cluster) compare(name string, got, want []string) {
	c.t.Helper()
	for i := range min(len(got), len(want)) {
		if strings.HasPrefix(got[i], want[i]) {
			got[i] = want[i]
		}
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		c.t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}

func TestSwitchoverIsNotifiedByBoth(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		time.Sleep(10 * time.Second)
		c.notified("the start",
			"db1 notifies backup: db1 is a backup for db",
			"db1 notifies claiming: db1 is taking over db (epoch 1)",
			"db1 notifies holder: db1 holds db (epoch 1)",
			"db2 notifies backup: db2 is a backup for db",
		)
		if _, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // beats change nothing that anybody is told
		c.notified("the switchover",
			"db1 notifies backup: db1 is a backup for db (epoch 1): releasing: switchover to db2",
			"db2 notifies claiming: db2 is taking over db (epoch 2)",
			"db2 notifies holder: db2 holds db (epoch 2); the previous holder db1 released the group",
		)
		if err := c.stop("db2"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		c.notified("the end",
			"db2 notifies stopped: db2 can't hold db: solevip has stopped there",
			"db1 notifies claiming: db1 is taking over db (epoch 3)",
			"db1 notifies holder: db1 holds db (epoch 3); the previous holder db2 released the group",
		)
	})
}

func TestFenceAndBlockAreNotifiedOnce(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		time.Sleep(2 * time.Minute)
		c.notices = len(c.tape.ordered("db1 notifies", "db2 notifies")) - 1
		c.notified("the fence path",
			"db2 notifies unprotected: db is unprotected: no fence device of db1 works (bmc db1: no route to host); repair the fence device, then: solevip fence test db1")
		c.kill("db1")
		time.Sleep(5 * time.Minute) // it is tried again and again
		c.notified("the fence that fails",
			"db2 notifies claiming: db2 is taking over db (epoch 2)",
			"db2 notifies fence: db2 could not fence db1 by bmc db1 (unknown): level 1: bmc db1 status: no route to host",
			"db2 notifies blocked: db is blocked: fencing of db1 failed, so the node may still be running (bmc db1: no route to host); repair the fence device, or, if you are sure that db1 is powered off: solevip fence confirm db1",
		)
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
		c.await("db2 binds db epoch 2", time.Minute)
		time.Sleep(2 * time.Minute)
		protected := "db2 notifies protected: db is protected again: db2 can fence every other member"
		got := c.newNotices()
		others := slices.DeleteFunc(slices.Clone(got), func(n string) bool { return n == protected })
		c.want("notices that the path works, by the check each minute, before or after the fence", len(got)-len(others), 1)
		c.compare("the fence that works", others, []string{
			"db2 notifies fence: db2 fenced db1 by bmc db1: confirmed powered off",
			"db2 notifies unblocked: db is no longer blocked",
			"db2 notifies holder: db2 holds db (epoch 2); the previous holder db1 is confirmed powered off",
		})
	})
}

func TestFaultIsNotified(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		services := checked(c, health.Options{Name: "service", Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1})
		c.held()
		time.Sleep(5 * time.Second)
		c.notified("the start: what no check has answered about is no fault",
			"db1 notifies backup: db1 is a backup for db",
			"db1 notifies claiming: db1 is taking over db (epoch 1)",
			"db1 notifies holder: db1 holds db (epoch 1)",
			"db2 notifies backup: db2 is a backup for db",
		)
		services["db1"].set(errors.New("connection refused"))
		time.Sleep(10 * time.Second)
		c.notified("the fault",
			"db1 notifies fault: db1 can't hold db: releasing: check service: connection refused",
			"db2 notifies claiming: db2 is taking over db (epoch 2)",
			"db2 notifies holder: db2 holds db (epoch 2); the previous holder db1 released the group",
		)
	})
}

func TestMaintenanceIsNotified(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		time.Sleep(5 * time.Second)
		c.notices = len(c.tape.ordered("db1 notifies", "db2 notifies"))
		if err := c.maintenance(time.Minute); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Second)
		c.notified("the maintenance", "db2 notifies maintenance: maintenance for 1m0s by ann (new switches): automatic fencing is paused")
		time.Sleep(50 * time.Second)
		const over = " notifies maintenance: the maintenance is over (ended by timeout)"
		c.want("ends, by whoever saw it first", c.tape.count("db1"+over)+c.tape.count("db2"+over), 1)
		if err := c.maintenance(time.Hour); err != nil {
			t.Fatal(err)
		}
		c.kill("db2")
		time.Sleep(time.Second)
		c.machine["db2"].boot++
		c.start("db2")
		time.Sleep(20 * time.Second)
		c.want("the same maintenance, told again", c.tape.count("db2 notifies maintenance: maintenance for 1h0m0s"), 1)
	})
}

func TestVRRPIsNotifiedToo(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.protection = arbiter.ProtectVRRP
		c.start("db1")
		time.Sleep(5 * time.Second)
		c.start("db2")
		time.Sleep(5 * time.Second)
		c.notified("the start",
			"db1 notifies backup: db1 is a backup for db",
			"db1 notifies claiming: db1 is taking over db (epoch 1)",
			"db1 notifies holder: db1 holds db (epoch 1)",
			"db2 notifies backup: db2 is a backup for db",
		)
		c.kill("db1")
		time.Sleep(10 * time.Second)
		c.notified("a crash",
			"db2 notifies claiming: db2 is taking over db (epoch 1)",
			"db2 notifies holder: db2 holds db (epoch 1)",
			"db2 notifies failover: db failed over from db1 to db2, down for 3.6 s: db1 stopped sending VRRP adverts",
		)
	})
}

func TestAVerdictIsNotifiedOnceAndHasItsAllClear(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		seen := 0
		after := func(what string, want ...string) {
			t.Helper()
			time.Sleep(50 * time.Second)
			all := c.tape.ordered("verdict from")
			c.compare(what, all[seen:], want)
			seen = len(all)
		}
		c.publishing()
		if _, err := c.switchover("db1", "db2"); err != nil {
			t.Fatal(err)
		}
		after("a start and a switchover")
		c.kill("db2")
		after("a crash", "verdict from db1: no-failover: db is up on db1; no failover is possible: db2 was fenced")
		c.replace("db1")
		after("a reload of the sender")
		c.kill("db1")
		c.start("db1")
		c.machine["db2"].boot++
		c.machine["db2"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
		c.start("db2")
		after("the node's return, while the sender is killed and started", "verdict from db1: recovered: db is up on db1; db2 can take over")
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		time.Sleep(time.Minute)
		after("a device that both nodes know of", "verdict from db2: no-failover: db is up on db1; no failover is possible: db2 can't fence db1")
		c.kill("db1")
		after("a fence that fails", "verdict from db2: down: db is down: fencing of db1 failed, so the node may still be running")
	})
}

func TestANodeThatIsNoMemberLeavesAVerdictToTheFirstNode(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.alter = func(node string, o *daemon.Options) {
			o.PublishEvery, o.Groups[0].Member = ttl, node == "db1"
			o.Groups[0].Priority = map[string]uint8{"db1": priorities["db1"]}
		}
		c.held()
		time.Sleep(time.Minute)
		c.compare("the verdict", c.tape.ordered("verdict from"), []string{"verdict from db1: no-failover: db is up on db1; no failover is possible: db1 is the group's only member"})
	})
}

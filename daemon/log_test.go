package daemon_test

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/fence"
)

// logs has every line that each daemon writes at the default level.
type logs struct {
	t     *testing.T
	nodes map[string]*journal
	read  map[string]int
}

// logged records the logs of daemons that start later. They have hooks only if the test set c.hook.
func (c *cluster) logged() *logs {
	l := &logs{c.t, map[string]*journal{"db1": {}, "db2": {}}, map[string]int{}}
	alter := c.alter
	c.alter = func(node string, o *daemon.Options) {
		if alter != nil {
			alter(node, o)
		}
		o.Log, o.PublishEvery = slog.New(slog.NewTextHandler(l.nodes[node], nil)), ttl
		if c.hook == nil {
			o.Groups[0].Promote, o.Groups[0].Demote = hook.Hook{}, hook.Hook{}
		}
	}
	return l
}

var (
	commonKeys = regexp.MustCompile(`time=\S+ level=|msg=| component=\w+| group=db\b`)
	durations  = regexp.MustCompile(`\b(\d+m)?[\d.]+m?s\b`)
)

// fresh returns a node's lines since the last call, with T for each duration.
func (l *logs) fresh(node string) string {
	synctest.Wait()
	lines := l.nodes[node].about("")[l.read[node]:]
	l.read[node] += len(lines)
	return durations.ReplaceAllString(commonKeys.ReplaceAllString(strings.Join(lines, ""), ""), "T")
}

func (l *logs) skip() { l.fresh("db1"); l.fresh("db2") }

func (l *logs) want(node, want string) {
	l.t.Helper()
	if got := "\n" + l.fresh(node); got != want {
		l.t.Errorf("the log of %s:%s(-want +got):\n%s", node, got, cmp.Diff(want, got))
	}
}

// wantStart is want for a daemon's first lines. The quorum and the first record are noticed at the
// same instant, so the line about the quorum may stand anywhere.
func (l *logs) wantStart(node, want string) {
	l.t.Helper()
	got := "\n" + l.fresh(node)
	if before, after, found := strings.Cut(got, `INFO "quorum reached" leader=arb`+"\n"); !found || before+after != want {
		l.t.Errorf("the log of %s:%swant a quorum, and:%s", node, got, want)
	}
}

func TestTheLogOfAFirstStartAndAFailover(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		log := c.logged()
		c.held()
		log.wantStart("db1", `
INFO "registered with the cluster" boot=db1/boot-1.i-db1
INFO "waiting before this node may take the VIP" reason="solevip has just started, and first checks that no other host has the VIP" code=checking-link
INFO "no node holds the group yet; starting takeover"
INFO "lease acquired" epoch=1
INFO "VIP is up" vip=10.0.0.100
INFO "takeover complete" epoch=1 took=T
`)
		log.wantStart("db2", `
INFO "db1 has the lease" epoch=1
INFO "registered with the cluster" boot=db2/boot-1.i-db2
`)
		c.kill("db1")
		time.Sleep(time.Minute)
		log.want("db2", `
WARN "db1 stopped responding; starting failover" reason="no lease renewal seen for T"
INFO "lease acquired" epoch=2
INFO "powering off db1" target=db1 epoch=2 level=1 device="bmc db1" action=off result=accepted took=T
INFO "db1 fenced: confirmed powered off" target=db1 epoch=2 method="bmc db1" detail="off T after the command: power status read twice, T apart" took=T
INFO "VIP is up" vip=10.0.0.100
INFO "failover complete" epoch=2 from=db1 took=T downtime=T
`)
		_, text, _ := strings.Cut(strings.Join(log.nodes["db2"].about("failover complete"), ""), "downtime=")
		down, _ := time.ParseDuration(strings.TrimSpace(text))
		c.about("downtime", down.Milliseconds(), takeover+500*time.Millisecond, 200*time.Millisecond)
	})
}

func TestTheLogOfASwitchover(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		log := c.logged()
		c.held()
		log.skip()
		_, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", To: "db2"})
		c.want("error", err, nil)
		time.Sleep(time.Minute)
		log.want("db1", `
INFO "starting switchover to db2"
INFO "VIP is down" vip=10.0.0.100
INFO "lease released" epoch=1
INFO "db2 has the lease" epoch=2
`)
		log.want("db2", `
INFO "db1 released the group; starting switchover"
INFO "lease acquired" epoch=2
INFO "VIP is up" vip=10.0.0.100
INFO "switchover complete" epoch=2 from=db1 took=T downtime=T
`)
	})
}

func TestABackupThatIsCutOffLogsNoFailover(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		log := c.logged()
		c.held()
		log.skip()
		c.machine["db2"].running.replica.set(silent)
		c.kill("db1") // db2 hears no adverts either, and can't tell why
		time.Sleep(time.Minute)
		if got := log.fresh("db2"); strings.Contains(got, "failover") || !strings.Contains(got, "no quorum") {
			t.Errorf("the log of db2:\n%s", got)
		}
	})
}

func TestTheLogOfALostLease(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.protection = arbiter.ProtectLease
		log := c.logged()
		c.held()
		log.skip()
		c.machine["db1"].running.replica.set(silent)
		time.Sleep(time.Minute)
		log.want("db1", `
WARN "no quorum: this node's groups go down when the lease expires" problem="no leader is known"
ERROR "lease lost; stopping the group on this node" reason="the lease could not be renewed in time" next="check the network and the quorum: solevip status db"
INFO "VIP is down" vip=10.0.0.100
INFO "the group is down on this node, but the cluster has not recorded that yet; solevip retries" command="release db by db1/boot-1.i-db1 epoch 1" error="the ledger did not respond within T"
`)
		log.want("db2", `
WARN "db1 stopped responding; starting failover" reason="no lease renewal seen for T"
INFO "lease acquired" epoch=2
INFO "db1's lease has expired; this group is configured to fail over without fencing" epoch=2
INFO "VIP is up" vip=10.0.0.100
INFO "failover complete" epoch=2 from=db1 took=T downtime=T
`)
	})
}

func TestTheLogOfAVRRPGroup(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.protection = arbiter.ProtectVRRP
		log := c.logged()
		c.held()
		log.skip()
		c.kill("db1")
		time.Sleep(time.Minute)
		c.start("db1")
		time.Sleep(time.Minute)
		log.want("db2", `
INFO "this node won the VRRP election; starting takeover" reason="master down: 10.0.0.1 at priority 200 was last heard T ago"
INFO "VIP is up" vip=10.0.0.100
INFO "takeover complete" epoch=1 from=db1 took=T downtime=T
INFO "giving up the group, so that another node can take over" reason="10.0.0.1 is active at priority 200"
INFO "VIP is down" vip=10.0.0.100
`)
	})
}

func TestABlockedFailoverIsLoggedOnce(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		log := c.logged()
		c.held()
		log.skip()
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		c.kill("db1")
		time.Sleep(5 * time.Minute)
		log.want("db2", `
WARN "db1 stopped responding; starting failover" reason="no lease renewal seen for T"
INFO "lease acquired" epoch=2
ERROR "fencing failed" target=db1 epoch=2 outcome=unknown detail="level 1: bmc db1 status: no route to host"
WARN "group db is blocked" target=db1 reason="fencing of db1 failed, so the node may still be running (bmc db1: no route to host); repair the fence device, or, if you are sure that db1 is powered off: solevip fence confirm db1"
ERROR "can't fence a node: none of its fence devices works" target=db1 reason="bmc db1: no route to host (power unknown)"
WARN "group db is unprotected" target=db1 reason="no fence device of db1 works (bmc db1: no route to host); repair the fence device, then: solevip fence test db1"
`)
	})
}

func TestANodeThatCannotTakeOverLogsWhy(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.alter = func(node string, o *daemon.Options) {
			if node == "db2" {
				o.Groups[0].Fault = "eth1 does not exist"
			}
		}
		log := c.logged()
		c.held()
		log.skip()
		c.kill("db1")
		time.Sleep(time.Minute)
		log.want("db2", `
WARN "db1 is not responding, and this node can't take over" reason="eth1 does not exist" code=node-unfit next="solevip status db"
`)
	})
}

func TestRetriesOfAFailedFailoverLogOnlyTheirHooks(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			if node == "db2" && stage == "promote" {
				return errors.New("no such disk")
			}
			return nil
		}
		log := c.logged()
		c.held()
		log.skip()
		c.want("error", c.stop("db1"), nil)
		time.Sleep(5 * time.Second)
		log.want("db1", `
INFO "solevip is stopping" reason=terminated
INFO "giving up the group, so that another node can take over" reason="solevip on db1 is stopping"
INFO "demote hook finished" epoch=1 stage=demote took=T
INFO "VIP is down" vip=10.0.0.100
INFO "lease released" epoch=1
INFO "solevip has stopped"
`)
		log.want("db2", `
INFO "db1 released the group; starting failover" reason="db1: solevip on db1 is stopping"
INFO "lease acquired" epoch=2
ERROR "promote hook failed" epoch=2 stage=promote took=T error="no such disk"
ERROR "failover failed" reason="the promote hook failed: no such disk" next="fix the cause; the members keep trying, see solevip status db"
INFO "demote hook finished" epoch=2 stage=demote took=T
INFO "lease released" epoch=2
ERROR "promote hook failed" epoch=3 stage=promote took=T error="no such disk"
INFO "demote hook finished" epoch=3 stage=demote took=T
ERROR "promote hook failed" epoch=4 stage=promote took=T error="no such disk"
INFO "demote hook finished" epoch=4 stage=demote took=T
`)
	})
}

func TestMissingAdvertsAreLoggedOnce(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		log := c.logged()
		c.held()
		log.skip()
		c.machine["db2"].running.links[0].unplug()
		time.Sleep(time.Minute)
		log.want("db2", `
WARN "the node that has the VIP is alive, but its VRRP adverts don't arrive; this causes no failover" vrid=50 reason="the lease is renewed, but no advert was received in time" next="allow VRRP (IP protocol 112) between the nodes"
`)
	})
}

func TestTheLogOfAServiceThatKeepsDying(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		runs := c.withUnits(nil)
		log := c.logged()
		c.held()
		runs.Delete("db1 upper")
		c.await("db1 starts lower", 3*time.Second)
		log.skip()
		runs.Delete("db1 upper")
		time.Sleep(20 * time.Second)
		log.want("db1", `
ERROR "service is not running" service=upper reason="the service stopped unexpectedly"
WARN "giving up the group, so that another node can take over" reason="upper: the service stopped unexpectedly"
INFO "service stopped" service=lower
INFO "VIP is down" vip=10.0.0.100
INFO "service stopped" service=upper
INFO "lease released" epoch=1
INFO "this node can't take over at the moment" reason="upper: the service stopped unexpectedly" code=node-unfit
INFO "db2 has the lease" epoch=2
`)
		log.want("db2", `
INFO "db1 released the group; starting failover" reason="db1: upper: the service stopped unexpectedly"
INFO "lease acquired" epoch=2
INFO "service started" service=upper
INFO "VIP is up" vip=10.0.0.100
INFO "service started" service=lower
INFO "failover complete" epoch=2 from=db1 took=T downtime=T
`)
		c.want("history", c.status("db2").History[0].Why, "db1 stepped down: upper: the service stopped unexpectedly")
	})
}

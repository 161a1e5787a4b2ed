package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
)

// publishing starts a cluster whose nodes publish, with db1 as the holder.
func (c *cluster) publishing() {
	c.alter = func(_ string, o *daemon.Options) { o.PublishEvery = ttl }
	c.held()
}

// lastChange is the newest entry of a history that must have n entries.
func (c *cluster) lastChange(node string, n int) api.Change {
	c.t.Helper()
	time.Sleep(2 * ttl)
	h := c.status(node).History
	if len(h) != n {
		c.t.Fatalf("want %d changes: %+v", n, h)
	}
	return h[0]
}

func (c *cluster) about(what string, ms int64, want, slack time.Duration) {
	c.t.Helper()
	if got := time.Duration(ms) * time.Millisecond; (got - want).Abs() > slack {
		c.t.Errorf("%s: %v, want %v ± %v", what, got, want, slack)
	}
}

// lastGap is the latest time in which no kernel had the address up.
func (c *cluster) lastGap() time.Duration {
	all := append(c.machine["db1"].kernel.history(), c.machine["db2"].kernel.history()...)
	slices.SortFunc(all, func(a, b span) int { return int(b.from - a.from) })
	return all[0].from - all[1].to
}

// commits is the slack for a few round trips to the ledger.
const commits = 150 * time.Millisecond

func TestHistoryOfASwitchover(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, _, stage string, _ hook.Facts) error {
			time.Sleep(map[string]time.Duration{"demote": 500 * time.Millisecond, "promote": 1200 * time.Millisecond}[stage])
			return nil
		}
		c.publishing()
		c.want("the first", c.lastChange("db2", 1).Text(), "came up on db1: first start")
		if _, err := c.switchover("db1", "db2"); err != nil {
			t.Fatal(err)
		}
		got := c.lastChange("db1", 2)
		c.want("change", fmt.Sprintln(got.Groups, got.From, got.To, got.Epoch, got.Cause(), got.Evidence), "[db] db1 db2 2 switchover to db2 released\n")
		c.about("demote", got.DemoteMS, 500*time.Millisecond, commits)
		c.about("promote", got.PromoteMS, 1200*time.Millisecond, commits)
		c.about("down", got.DownMS, c.lastGap(), commits)
	})
}

func TestHistoryOfACrash(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.machine["db1"].bmc.takes = 800 * time.Millisecond
		c.publishing()
		c.kill("db1")
		crashed := c.now()
		up := c.await("db2 binds db epoch 2", 5*takeover)
		got := c.lastChange("db2", 2)
		c.want("change", fmt.Sprintln(got.Cause(), got.Evidence, got.Partial), "db1 stopped responding power-off-verified false\n")
		c.about("wait", got.WaitMS, takeover, commits)
		c.about("down", got.DownMS, up-crashed+interval/2, interval/2+commits)
		c.want("the fence took the device's time", got.FenceMS >= 800, true)
	})
}

func TestHistoryOfAFailedPromotion(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			if node == "db2" && stage == "promote" {
				time.Sleep(time.Second)
				return errors.New("the disk is damaged")
			}
			return nil
		}
		c.publishing()
		_, err := c.switchover("db1", "db2")
		c.says(err, "did not take")
		got := c.lastChange("db2", 2)
		if text := got.Text(); !strings.HasPrefix(text, "came back up on db1") || !strings.Contains(text, "switchover to db2; one attempt failed (on db2: the promote hook failed") {
			t.Error(text)
		}
		c.about("down", got.DownMS, c.lastGap(), commits)
	})
}

// The holder can release only when the ledger is back, long after clients lost the address.
func TestHistoryOfALostQuorum(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.publishing()
		for _, m := range c.machine {
			m.running.replica.set(silent)
		}
		time.Sleep(time.Minute)
		for _, m := range c.machine {
			m.running.replica.set(reachable)
		}
		time.Sleep(3 * takeover)
		c.about("down", c.lastChange("db2", 2).DownMS, c.lastGap(), ttl+commits)
	})
}

func TestHistoryOfAnOutageOlderThanTheDaemon(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.publishing()
		if err := errors.Join(c.stop("db2"), c.stop("db1")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		c.start("db2")
		c.await("db2 binds db", 3*takeover)
		if text := c.lastChange("db2", 2).Text(); !strings.Contains(text, "down for at least") || !strings.Contains(text, "solevip on db1 is stopping") {
			t.Error(text)
		}
	})
}

func TestFindingsReachTheOtherNodeWhileTheirNodeLives(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.warnings = slices.Repeat([]string{strings.Repeat("long ", 100)}, 50)
		c.publishing()
		f := c.status("db1").Nodes[1].Findings
		if f == nil || !f.CanFence["db1"] || len(f.Warnings) == 0 || len(f.Warnings)+f.MoreWarnings != 50 {
			t.Fatalf("%+v", f)
		}
		before := c.tape.count("ledger db2: publish")
		time.Sleep(10 * time.Minute)
		if after := c.tape.count("ledger db2: publish"); before == 0 || after != before {
			t.Errorf("%d proposals at the start, and %d after ten quiet minutes", before, after)
		}
		c.kill("db2")
		time.Sleep(2 * takeover)
		c.want("findings of a silent node", c.status("db1").Nodes[1].Findings == nil, true)
	})
}

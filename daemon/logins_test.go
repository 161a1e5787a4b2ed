package daemon_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/bmc/lockout"
)

// strictBMC has an account that can be locked out, and a machine that a backup can lock.
type strictBMC struct {
	*bmc
	account         *lockout.Account
	refuses, backup atomic.Bool
}

func (b *strictBMC) Status(ctx context.Context, s fence.Shot) (fence.PowerState, error) {
	if b.refuses.Load() || b.account.Locked() {
		b.account.Fail()
		return fence.PowerUnknown, problem.Mark(problem.FenceLoginRefused, errors.New("wrong password"))
	}
	b.account.Succeed()
	return b.bmc.Status(ctx, s)
}

func (b *strictBMC) Off(ctx context.Context, s fence.Shot) error {
	if b.backup.Load() {
		return problem.Mark(problem.FenceLocked, errors.New(b.Locked()))
	}
	return b.bmc.Off(ctx, s)
}

func (b *strictBMC) Locked() string {
	return map[bool]string{true: "the VM is locked (backup)"}[b.backup.Load()]
}

// heldWithStrictBMC starts a cluster in which db1 holds the groups and has such a device.
func (c *cluster) heldWithStrictBMC() *strictBMC {
	b := &strictBMC{bmc: c.machine["db1"].bmc, account: lockout.Supermicro()}
	c.alter = func(node string, o *daemon.Options) {
		if o.PublishEvery = ttl; node == "db2" {
			o.Fencing["db1"], _ = fence.NewPlan([]fence.Level{{b}}, fence.Budgets{})
		}
	}
	c.held()
	return b
}

func (c *cluster) testFence(on, node string) api.DeviceCheck {
	c.t.Helper()
	checks, err := c.machine[on].running.FenceTest(c.t.Context(), api.FenceTestRequest{Node: node})
	if err != nil {
		c.t.Fatal(err)
	}
	return checks[0]
}

// warns looks for words in a node's warnings.
func (c *cluster) warns(node string, words ...string) {
	c.t.Helper()
	s, err := c.machine[node].running.Status(c.t.Context())
	c.want("error", err, nil)
	c.says(errors.New(strings.Join(s.Warnings, "\n")), words...)
}

func TestABlockedFenceLocksNoAccount(t *testing.T) {
	for name, row := range map[string]struct {
		afterCorrection func(c *cluster)
		within          time.Duration
	}{
		"by itself":  {func(*cluster) {}, 8 * time.Minute},
		"fence test": {func(c *cluster) { c.want("error", c.testFence("db2", "db1").Error, "") }, 35 * time.Second},
		"restart":    {func(c *cluster) { c.mustStop("db2"); c.start("db2") }, 5 * takeover},
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.shared = []string{"web"}
				b := c.heldWithStrictBMC()
				b.refuses.Store(true)
				time.Sleep(2 * time.Minute)
				c.warns("db2", "unprotected", "wrong user name, password or rights; next attempt at 00:11 UTC")
				c.kill("db1")
				time.Sleep(4 * time.Minute)
				c.warns("db2", "blocked", "wrong user name, password or rights; next attempt at 00:13 UTC")
				b.refuses.Store(false)
				from := c.now()
				row.afterCorrection(c)
				c.awaitFrom(from, "db2 binds db", row.within)
				refused, locks := b.account.Totals()
				c.want("refused logins", refused, 2)
				c.want("locks", locks, 0)
			})
		})
	}
}

func TestAFailoverTriesALoginThatTheCheckWasRefused(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		b := c.heldWithStrictBMC()
		b.refuses.Store(true)
		time.Sleep(2 * time.Minute)
		b.refuses.Store(false)
		c.kill("db1")
		c.awaitFrom(c.now(), "db2 binds db", 2*takeover)
	})
}

func TestAnOrderTriesARefusedLoginAtOnce(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		b := c.heldWithStrictBMC()
		b.refuses.Store(true)
		time.Sleep(2 * time.Minute)
		b.refuses.Store(false)
		_, err := c.fenceOff("db2", "db1", true)
		c.want("error", err, nil)
	})
}

func TestALockedHolderIsShownAndStillFenced(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		b := c.heldWithStrictBMC()
		b.backup.Store(true)
		time.Sleep(30 * time.Minute)
		for _, node := range []string{"db1", "db2"} {
			v := c.db(node).Verdict
			c.want("verdict on "+node, v.State, api.StateNoFailover)
			c.want("its cause", v.Cause.What, "db1 can't be fenced now (the VM is locked (backup))")
			c.want("the problem's node", c.problemOf(node, problem.FenceLocked).Node, "db1")
		}
		c.want("notifications", c.tape.count("verdict from"), 0)
		check := c.testFence("db2", "db1")
		c.want("a warning and no error", strings.Contains(check.Warning, "locked (backup)") && check.Error == "", true)

		b.backup.Store(false)
		time.Sleep(70 * time.Second)
		c.want("verdict after the backup", c.db("db1").Verdict.State, api.StateReady)

		b.backup.Store(true)
		time.Sleep(62 * time.Minute)
		c.want("notifications after an hour", c.tape.count("verdict from"), 1)
		c.kill("db1")
		time.Sleep(5 * time.Minute)
		c.says(c.problemOf("db2", problem.NotProvedOff), "the VM is locked (backup)", "wait until the lock is gone")
		b.backup.Store(false)
		c.awaitFrom(c.now(), "db2 binds db", 35*time.Second)
	})
}

func TestALockedHolderHandsOver(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.heldWithStrictBMC().backup.Store(true)
		time.Sleep(2 * time.Minute)
		_, err := c.switchover("db1", "db2")
		c.want("error", err, nil)
		time.Sleep(2 * ttl)
		c.want("verdict with a locked backup node", c.db("db1").Verdict.State, api.StateReady)
	})
}

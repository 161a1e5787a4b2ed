package daemon_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/hook"
	items "github.com/solevip/solevip/internal/service"
)

// unit is an item that takes a moment to start.
type unit struct {
	tape       *tape
	process    *process
	runs       *sync.Map // by node and name
	node, name string
}

func (u unit) Start(context.Context) error {
	time.Sleep(100 * time.Millisecond)
	if _, broken := u.runs.Load(u.node + " can't start " + u.name); broken {
		return errors.New("a typo")
	}
	return u.set("starts", true)
}
func (u unit) Stop(context.Context) error { return u.set("stops", false) }

func (u unit) set(verb string, runs bool) error {
	if err := u.process.call("item", "db"); err != nil {
		return err
	}
	u.tape.add("%s %s %s", u.node, verb, u.name)
	u.runs.Store(u.node+" "+u.name, runs)
	return nil
}

func (u unit) Inspect(context.Context, items.State) items.Result {
	if _, blind := u.runs.Load(u.node + " can't see " + u.name); blind {
		return items.Result{State: items.Unknown, Why: "a typo"}
	}
	if runs, _ := u.runs.Load(u.node + " " + u.name); runs == true {
		return items.Result{State: items.Running}
	}
	return items.Result{State: items.Stopped}
}

// withUnits gives the group a unit on each side of the addresses. change may edit the file further.
func (c *cluster) withUnits(change func(*daemon.Options)) *sync.Map {
	runs, timing := &sync.Map{}, items.Timing{Start: time.Second, Stop: time.Second, Inspect: time.Second, Interval: 2 * time.Second, Restarts: 1}
	c.alter = func(node string, o *daemon.Options) {
		p := o.Kernel.(*process)
		o.Item = func(_ items.Env, s items.Spec) items.Item { return unit{c.tape, p, runs, node, s.Name} }
		o.Groups[0].Services = items.List{
			{Kind: items.KindUnit, Name: "upper", Timing: timing}, {Kind: items.KindAddresses}, {Kind: items.KindUnit, Name: "lower", Timing: timing},
		}
		if change != nil {
			change(o)
		}
	}
	return runs
}

func eachProtection(t *testing.T, test func(t *testing.T, c *cluster)) {
	for _, p := range []arbiter.Protection{arbiter.ProtectFence, arbiter.ProtectLease, arbiter.ProtectVRRP} {
		t.Run(string(p), func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.protection = p
				test(t, c)
			})
		})
	}
}

func TestEachHookRunsAtItsStageAndPostAfterTheList(t *testing.T) {
	eachProtection(t, func(t *testing.T, c *cluster) {
		c.post = true
		c.withUnits(func(o *daemon.Options) {
			run := o.Hook
			o.Hook = func(ctx context.Context, h hook.Hook, stage string, f hook.Facts) error {
				c.want("path", h.Path, "/"+stage)
				return run(ctx, h, stage, f)
			}
		})
		c.held()
		lower := c.awaitFrom(0, "db1 starts lower", time.Minute)
		c.want("post", c.awaitFrom(0, "db1 post", time.Minute), lower)
		c.replace("db1")
		time.Sleep(time.Minute)
		c.want("posts", c.tape.count("db1 post"), 1)
		c.want("starts", c.tape.count("db1 starts"), 2)
	})
}

func TestAUnitThatKeepsDyingMovesAndReturnsWhenNobodyElseIsLeft(t *testing.T) {
	eachProtection(t, func(t *testing.T, c *cluster) {
		runs := c.withUnits(nil)
		c.held()
		runs.Delete("db1 upper")
		c.await("db1 starts lower", 3*time.Second)
		c.want("unbinds", c.tape.count("db1 unbinds"), 0)
		runs.Delete("db1 upper")
		c.await("db2 starts lower", 4*time.Second)
		time.Sleep(20 * time.Second)
		c.want("up on db2", c.upOn("db2"), true)
		c.want("stop", c.stop("db2"), nil)
		c.await("db1 starts lower", 10*time.Second)
		c.want("shots", c.tape.count("db2 shoots")+c.tape.count("db1 shoots"), 0)
	})
}

func TestAMoveWhoseStopCannotBeProvedNeedsForce(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		runs := c.withUnits(func(o *daemon.Options) { o.PublishEvery = ttl })
		c.held()
		runs.Store("db1 can't see upper", true)
		time.Sleep(5 * time.Second)
		outOfService := func(on, node string, enter bool) error {
			return c.machine[on].running.OutOfService(t.Context(), api.OutOfServiceRequest{Node: node, On: enter, Operator: "ann"})
		}
		for _, on := range []string{"db1", "db2"} {
			_, err := c.switchover(on, "db2")
			c.says(err, "the status check of upper fails on db1 (a typo)", "db1 would be fenced", "solevip switchover db --force")
			c.says(outOfService(on, "db1", true), "db1 would be fenced")
			_, err = c.switchover(on, "db1")
			c.want("a switchover to the holder", err, nil)
		}
		c.want("the backup's standby",
			errors.Join(outOfService("db1", "db2", true), outOfService("db1", "db2", false)), nil)
		time.Sleep(time.Minute)
		c.want("stops", c.tape.count("db1 stops"), 0)

		_, err := c.machine["db2"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", Force: true})
		c.want("with --force", err, nil)
		c.want("shots", c.tape.count("db2 shoots"), 1)
		runs.Delete("db1 can't see upper")
	})
}

func TestNoSwitchoverToAMemberWhoseFileLacksAnItem(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		stale := "db2"
		c.withUnits(func(o *daemon.Options) {
			o.PublishEvery, o.Shared = ttl, map[string]string{"groups.db.services": "upper lower"}
			if o.Node == stale {
				o.Groups[0].Services, o.Shared["groups.db.services"] = o.Groups[0].Services[:2], "upper"
			}
		})
		c.held()
		time.Sleep(5 * time.Second)
		_, err := c.switchover("db1", "")
		c.says(err, "db2 has a different configuration, without lower", "solevip reload")
		stale = ""
		c.replace("db2")
		time.Sleep(5 * time.Second)
		_, err = c.switchover("db1", "")
		c.want("after the reload", err, nil)
	})
}

func TestMembersTakeTurnsWithPausesIfAnItemStartsNowhere(t *testing.T) {
	for _, item := range []string{"upper", "lower"} {
		story(t, func(t *testing.T, c *cluster) {
			runs := c.withUnits(func(o *daemon.Options) { o.PublishEvery = ttl })
			c.held()
			runs.Store("db1 can't start "+item, true)
			runs.Store("db2 can't start "+item, true)
			runs.Delete("db1 " + item)
			time.Sleep(5 * time.Minute)
			before := c.db("db1").Epoch
			time.Sleep(5 * time.Minute)
			if turns := c.db("db1").Epoch - before; turns == 0 || turns > 20 {
				t.Errorf("%s: %d turns in five minutes, want up to two a minute for each member", item, turns)
			}
			runs.Delete("db2 can't start " + item)
			c.await("db2 starts lower", time.Minute)
			c.want("shots", c.tape.count("db2 shoots")+c.tape.count("db1 shoots"), 0)
		})
	}
}

func TestTheUnitsOfAGroupThatLeftTheFileAreStopped(t *testing.T) {
	demote := script(t)
	eachProtection(t, func(t *testing.T, c *cluster) {
		groups := 1
		c.withUnits(func(o *daemon.Options) {
			o.Groups[0].Demote.Path = demote
			o.Groups = o.Groups[:groups]
		})
		c.held()
		c.kill("db1")
		groups = 0
		c.start("db1")
		c.await("db1 stops upper", time.Second)
		c.await("db2 starts lower", 2*takeover)
		time.Sleep(5 * time.Second)
		c.want("groups", len(c.status("db1").Groups), 0)
	})
}

// checkedByHolder gives each node a service that the promote hook starts, and a holder_only check.
func (c *cluster) checkedByHolder() map[string]*service {
	services := map[string]*service{"db1": {}, "db2": {}}
	c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
		if stage == "promote" {
			services[node].set(nil)
		}
		return nil
	}
	c.checks = func(node string) []daemon.Check {
		made, err := health.NewHolderOnly(health.Options{Name: "redis", Interval: time.Second, Timeout: time.Second, Fall: 2, Rise: 1}, services[node])
		if err != nil {
			c.t.Fatal(err)
		}
		return []daemon.Check{made}
	}
	return services
}

var errCrashed = errors.New("connection refused")

func TestAHooksServiceRestsOnlyWhileAnotherMemberServes(t *testing.T) {
	eachProtection(t, func(t *testing.T, c *cluster) {
		services := c.checkedByHolder()
		c.held()
		services["db1"].set(errCrashed)
		c.await("db2 announces db", 4*time.Second)
		time.Sleep(20 * time.Second)
		c.want("check on db1", c.db("db1").Checks[0].State, "bad")

		services["db2"].set(errCrashed)
		c.await("db1 announces db", 12*time.Second)

		c.want("stop", c.stop("db2"), nil)
		time.Sleep(2 * takeover)
		services["db1"].set(errCrashed)
		c.await("db1 promote", 12*time.Second)
	})
}

func TestAMaintenanceMovesNothingForAStoppedService(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		services, runs := c.checkedByHolder(), c.withUnits(nil)
		c.held()
		c.want("maintenance", c.maintenance(time.Hour), nil)
		services["db1"].set(errCrashed)
		time.Sleep(30 * time.Second)
		runs.Delete("db1 upper")
		c.replace("db1")
		time.Sleep(30 * time.Second)
		c.want("stops", c.tape.count("db1 stops")+c.tape.count("db1 demote"), 0)

		services["db1"].set(nil)
		c.want("its end", c.maintenance(0), nil)
		c.await("db1 starts lower", 2*time.Second)
		time.Sleep(2 * time.Minute)
		c.want("moves", c.tape.count("db1 demote"), 0)
	})
}

package daemon_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/health"
)

// preempting gives the group preempt. The files of some nodes prefer db2 to db1.
func (c *cluster) preempting(swapped map[string]bool) {
	c.alter = func(node string, o *daemon.Options) {
		g := &o.Groups[0]
		if swapped[node] {
			g.Priority = map[string]uint8{"db1": g.Priority["db2"], "db2": g.Priority["db1"]}
		}
		g.Preempt, g.Weighted = true, c.checks != nil
		o.PublishEvery = ttl // a failback needs the holder's check of the fence devices
		o.Shared = map[string]string{"groups.db.priority.db1": fmt.Sprint(g.Priority["db1"])}
	}
}

// waitsFor wants the group to stay on a node for minutes, and the status to give a reason.
func (c *cluster) waitsFor(holder, asked, why string) {
	c.t.Helper()
	epoch := c.db(holder).Epoch
	time.Sleep(3 * time.Minute)
	c.want("holder", c.db(holder).Holder, holder)
	c.want("epoch", c.db(holder).Epoch, epoch)
	if f := c.db(asked).Failback; f == nil || f.State != api.FailbackWaiting || !strings.Contains(f.Why, why) {
		c.t.Errorf("the failback is %+v, want it to wait for %q", f, why)
	}
}

func TestSwappedPrioritiesMoveTheGroupOnlyWhenBothFilesHaveThem(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		swapped := map[string]bool{}
		c.preempting(swapped)
		c.held()
		swapped["db2"] = true
		c.replace("db2")
		c.waitsFor("db1", "db2", "the configurations of db2 and db1 differ")
		swapped["db1"] = true
		c.replace("db1")
		c.await("db2 announces db", 10*time.Second)
	})
}

func TestAMemberThatCannotServeGetsOneFailback(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		services := c.checkedByHolder()
		c.hook = nil // a start repairs nothing
		c.preempting(nil)
		c.held()
		services["db1"].set(errors.New("connection refused"))
		c.await("db2 announces db", time.Minute)
		c.awaitFrom(c.now(), "db1 announces db", 2*time.Minute)
		c.awaitFrom(c.now(), "db2 announces db", time.Minute)
		c.waitsFor("db2", "db2", "failed on db1 soon after the last failback")

		services["db1"].set(nil)
		if _, err := c.machine["db2"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", ResumeFailback: true}); err != nil {
			t.Fatal(err)
		}
		c.awaitFrom(c.now(), "db1 announces db", 10*time.Second)
	})
}

func TestAChecksInitialStateMovesNothing(t *testing.T) {
	for _, initial := range []health.State{health.Bad, health.Good} {
		story(t, func(t *testing.T, c *cluster) {
			o := nginx
			o.Initial = initial
			services := checked(c, o)
			holder := "db1"
			if initial == health.Good {
				services["db1"].set(errors.New("nginx is not running"))
				holder = "db2"
			}
			c.preempting(nil)
			c.start("db1", "db2")
			time.Sleep(time.Minute)
			before := c.db("db2")
			c.want("holder", before.Holder, holder)
			c.replace("db1")
			time.Sleep(time.Minute)
			c.want("epoch after a reload", c.db("db2").Epoch, before.Epoch)
		})
	}
}

func TestAStopPinsNothing(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.preempting(nil)
		c.held()
		a, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", To: "db2", NoPin: true})
		if err != nil || a.Pinned {
			t.Fatalf("%+v, %v", a, err)
		}
		c.awaitFrom(c.now(), "db1 announces db", 10*time.Second)
	})
}

// The operator may stop a group's own service in a maintenance, whether its check has a weight or not.
func TestAWeightMovesNothingForAServiceStoppedInMaintenance(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		services := c.checkedByHolder()
		c.checks = func(node string) []daemon.Check {
			o := health.Options{
				Name: "redis", Interval: time.Second, Timeout: time.Second, Fall: 2, Rise: 1, Weight: -150,
			}
			made, err := health.NewHolderOnly(o, services[node])
			c.want("check", err, nil)
			return []daemon.Check{made}
		}
		c.withUnits(nil)
		units := c.alter
		c.alter = func(node string, o *daemon.Options) {
			units(node, o)
			o.Groups[0].Preempt, o.Groups[0].Weighted = true, true
		}
		c.held()
		c.want("maintenance", c.maintenance(time.Hour), nil)
		services["db1"].set(errCrashed)
		time.Sleep(time.Minute)
		c.want("moves", c.tape.count("db1 demote"), 0)
		c.want("its end", c.maintenance(0), nil)
		c.await("db2 announces db", 30*time.Second)
	})
}

func TestAMaintenanceExcusesNoWeightInAGroupWithoutServices(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		services := c.checkedByHolder()
		c.checks = func(node string) []daemon.Check {
			o := health.Options{
				Name: "redis", Interval: time.Second, Timeout: time.Second, Fall: 2, Rise: 1, Weight: -150,
			}
			made, err := health.NewHolderOnly(o, services[node])
			c.want("check", err, nil)
			return []daemon.Check{made}
		}
		c.alter = func(_ string, o *daemon.Options) { o.Groups[0].Preempt, o.Groups[0].Weighted = true, true }
		c.held()
		c.want("maintenance", c.maintenance(time.Hour), nil)
		services["db1"].set(errCrashed)
		c.await("db2 announces db", 30*time.Second)
	})
}

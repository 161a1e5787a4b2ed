package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
)

// setIncarnations gives the nodes these incarnations, each made in a network namespace. A node that
// is listed in exclusive knows that no former daemon runs there.
func (c *cluster) setIncarnations(incarnations map[string]string, exclusive ...string) {
	c.alter = func(node string, o *daemon.Options) {
		if i := incarnations[node]; i != "" {
			o.Boot.Incarnation = i
		}
		for _, name := range exclusive {
			o.Exclusive = o.Exclusive || name == node
		}
	}
}

// heldByFormer has db1 hold the group, lose its state directory as its daemon is killed, and be
// started again with db2 stopped or not.
func (c *cluster) heldByFormer(next string, db2 bool) (began time.Duration) {
	c.t.Helper()
	first := map[string]string{"db1": "i1.7", "db2": "i1.8"}
	c.setIncarnations(first, "db1", "db2")
	c.held()
	if !db2 {
		if err := c.stop("db2"); err != nil {
			c.t.Fatal(err)
		}
	}
	c.kill("db1")
	first["db1"] = next
	began = c.now()
	c.start("db1")
	return began
}

func TestANodeThatLostItsStateDirectoryGivesItsGroupBack(t *testing.T) {
	for _, db2 := range []bool{false, true} {
		next := map[bool]string{false: "db1", true: "db2"}[db2] // who is free for it at the release
		t.Run("then "+next+" has the group", func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.hook = func(_ context.Context, _, stage string, _ hook.Facts) error {
					if stage == "demote" {
						time.Sleep(time.Second) // longer than a peer needs to shoot
					}
					return nil
				}
				began := c.heldByFormer("i2.7", db2)
				demoted := c.awaitFrom(began, "db1 has done demote: <nil>", 2*time.Second)
				if at, _ := c.tape.find("db1 demote db epoch 1", began); at >= demoted {
					t.Error("the demote hook isn't told of the former daemon's epoch")
				}
				released := c.awaitFrom(began, "ledger db1: release db", 2*time.Second)
				promoted := c.awaitFrom(began, next+" promote db epoch 2", takeover)
				if released < demoted || promoted < released {
					t.Errorf("demoted at %v, released at %v, promoted at %v", demoted, released, promoted)
				}
				c.awaitFrom(began, next+" announces db", takeover)
				time.Sleep(time.Minute)
				c.want("shots", c.tape.count("db2 shoots"), 0)
				c.want("complaints", c.tape.count("db1 notifies blocked")+c.tape.count("db2 notifies blocked"), 0)
			})
		})
	}
}

// Its state directory says that the former daemon is gone. What that one had up is silent by the end of its lease.
func TestAContainerThatIsMadeAnewGivesItsGroupBack(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		incarnations := map[string]string{"db1": "i1.7.d1", "db2": "i1.8.d2"}
		c.setIncarnations(incarnations, "db1", "db2")
		c.start("db1")
		c.await("db1 announces db", 3*takeover)
		for i := range 3 {
			c.kill("db1")
			from := c.now()
			incarnations["db1"] = fmt.Sprintf("i%d.%d.d1", i+2, i+9)
			c.start("db1")
			demoted := c.awaitFrom(from, "db1 demote db", 2*takeover)
			if demoted < from+ttl {
				t.Errorf("demoted %v after the former daemon was killed, in the time of its lease", demoted-from)
			}
			c.awaitFrom(demoted, "db1 announces db", takeover)
		}
	})
}

// The machine is well, so a peer waits for the new daemon's word, also while the former one's lease lasts.
func TestAMachineIsNotShotForAContainerThatIsMadeAnew(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		incarnations := map[string]string{"db1": "i1.7.d1", "db2": "i1.8.d2"}
		c.setIncarnations(incarnations, "db1", "db2")
		c.held()
		for i := range 3 { // it dies once more before it can answer
			c.kill("db1")
			incarnations["db1"] = fmt.Sprintf("i%d.%d.d1", i+2, i+9)
			c.start("db1")
			time.Sleep(ttl / 2)
		}
		began := c.now()
		c.isHeld(began)
		released, _ := c.tape.find("ledger db1: release db", began)
		if released < began+ttl/2 {
			t.Errorf("released at %v, when the former daemon's lease may have lasted", released)
		}
		c.want("shots", c.tape.count("db2 shoots"), 0)
		c.want("complaints", c.tape.count("db1 notifies blocked")+c.tape.count("db2 notifies blocked"), 0)
	})
}

// A peer has taken the group, and asks the device for db1's power, when db1 comes back.
func TestAPeerThatIsAboutToShootCallsThatOff(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(context.Context, string, string, hook.Facts) error { time.Sleep(time.Second); return nil }
		incarnations := map[string]string{"db1": "i1.7", "db2": "i1.8"}
		c.setIncarnations(incarnations, "db1", "db2")
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.takes = 2 * time.Second })
		c.kill("db1")
		incarnations["db1"] = "i2.7"
		at := c.await("ledger db2: intent of db2", 2*takeover)
		c.start("db1")
		c.awaitFrom(at, "db2 announces db", 10*time.Second)
		time.Sleep(time.Minute)
		c.want("shots", c.tape.count("db2 shoots"), 0)
		c.want("releases", c.tape.count("ledger db1: release db by db1/boot-1.i2.7"), 1)
	})
}

// A database that can't be demoted is one that may take writes: the machine is not well.
func TestANodeThatCannotDemoteWhatItsFormerDaemonLeftIsFenced(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			if node == "db1" && stage == "demote" {
				return errors.New("it hangs")
			}
			return nil
		}
		began := c.heldByFormer("i2.7", true)
		shot := c.awaitFrom(began, "db2 shoots db1", 30*time.Second)
		if shot < began+2*time.Second {
			t.Errorf("shot %v after its start: it had no time to demote", shot-began)
		}
		c.awaitFrom(shot, "db2 binds db epoch", takeover)
		c.machine["db1"].running = nil // its machine has no power
	})
}

// isHeld waits until either node has the group up.
func (c *cluster) isHeld(from time.Duration) {
	c.t.Helper()
	time.Sleep(3 * takeover)
	_, one := c.tape.find("db1 announces db", from)
	if _, other := c.tape.find("db2 announces db", from); !one && !other {
		c.t.Errorf("nobody has the group %v later", c.now()-from)
	}
}

func TestANodeIsNotShotForAFormerDaemonInAnotherNamespace(t *testing.T) {
	told := func(c *cluster, node string) string { return c.db(node).Blocked + " " + c.db(node).Reason }
	start := func(c *cluster) {
		c.heldByFormer("i2.9", false)
		time.Sleep(2 * takeover)
		c.start("db2")
		time.Sleep(10 * time.Minute)
		c.want("shots", c.tape.count("db2 shoots"), 0)
		c.want("demotions", c.tape.count("db1 demote"), 0)
		c.want("complaints", c.tape.count("db1 notifies blocked"), 1)
		for _, node := range []string{"db1", "db2"} {
			if got := told(c, node); strings.Count(got, "reboot db1") != 2 || strings.Count(got, "solevip fence confirm db1 --former") != 2 {
				c.t.Errorf("%s says %q", node, got)
			}
		}
	}
	for _, node := range []string{"db1", "db2"} {
		t.Run("an operator's word on "+node+" helps", func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				start(c)
				at := c.now()
				confirm := api.ConfirmRequest{Node: "db1", Former: true, Operator: "ann", Reason: "the old container is removed"}
				if err := c.machine[node].running.FenceConfirm(t.Context(), confirm); err != nil {
					t.Fatal(err)
				}
				c.isHeld(at)
				c.want("nobody was fenced, and that is told", c.tape.count(node+" notifies fence"), 0)
				if err := c.machine[node].running.FenceConfirm(t.Context(), confirm); err == nil {
					t.Error("there is nothing left to confirm")
				}
			})
		})
	}
	t.Run("a boot helps", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			start(c)
			at := c.now()
			if err := c.stop("db1"); err != nil {
				t.Fatal(err)
			}
			c.machine["db1"].boot++
			c.start("db1")
			c.isHeld(at)
		})
	})
	t.Run("a silent one is fenced", func(t *testing.T) {
		story(t, func(t *testing.T, c *cluster) {
			start(c)
			at := c.now()
			c.kill("db1")
			c.awaitFrom(at, "db2 shoots db1", 2*takeover)
			c.awaitFrom(at, "db2 announces db", 2*takeover)
		})
	})
}

// What the new daemon serves meanwhile is not taken down for what the former one had.
func TestANodeServesOtherGroupsBesideAFormerDaemonsOne(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		began := c.now()
		c.heldByFormer("i2.9", false)
		if err := c.stop("db1"); err != nil {
			t.Fatal(err)
		}
		c.shared = []string{"web"}
		c.start("db1")
		c.awaitFrom(began, "db1 binds web epoch 1", 10*takeover)
		c.start("db2")
		time.Sleep(10 * time.Minute)
		c.want("shots", c.tape.count("db2 shoots"), 0)
		c.want("web is up on db1", c.machine["db1"].kernel.up("web"), true)
	})
}

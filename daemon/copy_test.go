package daemon_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/fence"
)

// another is one more machine that takes itself for db1: with its boot, or with a later one.
func (c *cluster) another(later int) {
	db1 := c.machine["db1"]
	c.machine["copy"] = &machine{
		name: "db1", address: db1.address, boot: db1.boot + later, dir: db1.dir + "-copy", kernel: newKernel(c.tape, "copy", c.clock), bmc: db1.bmc,
	}
	c.start("copy")
	c.t.Cleanup(func() { delete(c.machine, "copy") })
}

// virtual has nothing tell a machine from others.
func virtual(_ string, o *daemon.Options) { o.Machine = arbiter.UnknownMachine }

// A machine is copied with the state of its daemon. The copy finds that it holds db, which isn't up there, and gives nothing back.
func TestACopyBesideItsOriginalDoesNothing(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		var disowned atomic.Int32
		c.alter = func(_ string, o *daemon.Options) { o.Disown = func() error { disowned.Add(1); return nil } }
		registered := c.tape.count("ledger db1: register")
		c.another(0)
		time.Sleep(10 * time.Second)
		c.want("what the copy proposed", c.tape.count("ledger db1: register")-registered+c.tape.count("ledger db1: release"), 0)
		c.want("up on db1", c.upOn("db1"), true)
		c.want("epoch", c.db("db2").Epoch, uint64(1))
		c.want("times that the copy gave its boot up", disowned.Load(), int32(1))
		if told := strings.Join(c.status("copy").Warnings, "\n"); !strings.Contains(told, "was cloned") {
			t.Errorf("the copy says %q", told)
		}
		if err := c.stop("copy"); err != nil {
			t.Error(err)
		}
	})
}

// The memory was copied as well, so both are registered, and each beats. The original takes everything down, and says nothing more in their common
// name: who knows what the other has up? db2 fences before it takes over.
func TestAnOriginalNoticesItsCopy(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		began, end := c.now(), make(chan struct{})
		go func() {
			for {
				select {
				case <-end:
					return
				case <-time.After(interval):
					_, _ = c.ledger.apply(arbiter.Renew{Boot: arbiter.Boot{Node: "db1", Kernel: "boot-1", Incarnation: "i-db1"}})
				}
			}
		}()
		c.awaitFrom(began, "db1 unbinds db", 10*interval)
		close(end)
		c.await("db1 has no power", 2*takeover)
		c.await("db2 binds db epoch 2", takeover)
		c.want("releases of db1", c.tape.count("ledger db1: release"), 0)
	})
}

// A daemon that takes one group after the other raises its beat by more than it beats, and is no copy of itself.
func TestABusyNodeIsNoCopy(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		for i := range 20 {
			c.shared = append(c.shared, fmt.Sprint("g", i))
		}
		c.protection = arbiter.ProtectLease
		c.alter = func(_ string, o *daemon.Options) {
			for i := range o.Groups {
				o.Groups[i].StartDelay = takeover + time.Duration(i)*interval/4
			}
		}
		c.start("db1", "db2")
		time.Sleep(5 * takeover)
		c.want("warnings", strings.Join(c.status("db1").Warnings, "\n"), "")
	})
}

// A hypervisor starts db1 on another host, while the old one is cut off and demotes for long. Nothing proves that the old one is over until somebody
// looks, and says so.
func TestAVirtualMachineThatIsStartedElsewhere(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.alter = virtual
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		c.machine["db1"].running.replica.set(silent)
		c.another(1)
		c.await("ledger db2: report", 5*takeover)
		time.Sleep(takeover)
		c.want("promotions on db2", c.tape.count("db2 promote"), 0)
		back := c.machine["copy"].running
		if s, err := back.Status(t.Context()); err != nil || !s.Nodes[0].Returned || s.Nodes[1].Returned {
			t.Errorf("only db1 has returned: %+v, %v", s.Nodes, err)
		}
		word := api.ConfirmRequest{Node: "db1", Returned: true, Operator: "ann", Reason: "pulled the plug of its old host"}
		if err := back.FenceConfirm(t.Context(), word); err != nil {
			t.Fatal(err)
		}
		c.await("db2 binds db", 2*takeover)
		fences := c.ledger.record().Fences
		c.want("the record", fences[len(fences)-1].Detail, "only its former boot: pulled the plug of its old host")
		c.says(back.FenceConfirm(t.Context(), word), "no group waits for a previous boot of db1")
		if err := c.stop("copy"); err != nil {
			t.Error(err)
		}
	})
}

// The power of both virtual machines fails, and returns. What db1 had is taken once db1 was fenced for its former boot. On machines that are told
// apart nobody is shot.
func TestAllMachinesComeBack(t *testing.T) {
	for _, row := range []struct {
		name  string
		alter func(string, *daemon.Options)
		shots int
	}{{"virtual", virtual, 1}, {"of iron", nil, 0}} {
		t.Run(row.name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.alter = row.alter
				c.held()
				for _, node := range []string{"db1", "db2"} {
					c.kill(node)
					c.cutOff(c.machine[node])
				}
				failed := c.tape.count("db1 has no power") + c.tape.count("db2 has no power")
				time.Sleep(time.Minute)
				c.start("db1", "db2")
				time.Sleep(5 * takeover)
				c.want("up", c.upOn("db1") != c.upOn("db2"), true)
				c.want("shots", c.tape.count("db1 has no power")+c.tape.count("db2 has no power")-failed, row.shots)
			})
		})
	}
}

// A daemon dies in the middle of a promotion, and the next one finds nothing up. Its incarnation is
// of this network namespace, where no other daemon runs. So it need not listen for a copy, while a
// peer takes the silent machine for dead.
func TestANodeIsNotShotWhileItsNextDaemonBegins(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.setIncarnations(map[string]string{"db1": "i1.7", "db2": "i1.8"}, "db1", "db2")
		c.hook = func(_ context.Context, _, stage string, _ hook.Facts) error {
			if stage == "promote" {
				time.Sleep(time.Second)
			}
			return nil
		}
		c.start("db1", "db2")
		c.await("db1 promote db", 3*takeover)
		time.Sleep(interval)
		c.kill("db1")
		time.Sleep(ttl / 2)
		from := c.now()
		c.start("db1")
		c.awaitFrom(from, "ledger db1: release db", interval)
		c.isHeld(from)
		c.want("shots", c.tape.count("db2 shoots"), 0)
	})
}

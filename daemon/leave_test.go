package daemon_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

// absence is how long it takes until a replaced daemon is back.
const absence = 200 * time.Millisecond

// leave has a daemon leave everything up, and returns when it has ended; keep is what its successor may hold.
func (c *cluster) leave(name string, within time.Duration, keep ...string) error {
	c.t.Helper()
	r := c.machine[name].running
	ctx, cancel := context.WithTimeout(c.t.Context(), within)
	defer cancel()
	if err := r.Leave(ctx, keep); err != nil {
		return err
	}
	c.ended(name, daemon.ErrLeft)
	return nil
}

// ended waits for a daemon that leaves everything up.
func (c *cluster) ended(name string, want error) {
	c.t.Helper()
	r := c.machine[name].running
	if err := <-r.done; !errors.Is(err, want) {
		c.t.Fatalf("%s ended with %v, want %v", name, err, want)
	}
	for _, l := range r.links {
		l.unplug()
	}
	c.machine[name].running = nil
	c.tape.add("%s has left", name)
}

// replace is a reload of a daemon.
func (c *cluster) replace(name string) {
	c.t.Helper()
	if err := c.leave(name, time.Second, "db"); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(absence)
	c.start(name)
}

func TestNothingMovesWhenADaemonIsReplaced(t *testing.T) {
	for _, protection := range []arbiter.Protection{arbiter.ProtectVRRP, arbiter.ProtectLease, arbiter.ProtectFence} {
		t.Run(string(protection), func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.protection, c.startDelay = protection, 10*time.Second
				c.start("db1", "db2")
				c.await("db1 announces db", 20*time.Second)
				time.Sleep(20 * time.Second)
				before := strings.Join(c.tape.ordered("db1 ", "db2 "), "\n")
				for range 5 {
					c.replace("db1")
					c.replace("db2")
					time.Sleep(330 * time.Millisecond)
				}
				time.Sleep(20 * time.Second)
				for _, what := range []string{"promote", "demote", "binds", "unbinds", "notifies", "shoots", "sends priority 0"} {
					for _, name := range []string{"db1 ", "db2 "} {
						c.want(name+what, c.tape.count(name+what), strings.Count("\n"+before, "\n"+name+what))
					}
				}
				c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
				c.want("up", c.upOn("db1"), true)
				c.want("holder", c.db("db2").Holder, "db1")
			})
		})
	}
}

// stalledDisk is a ledger whose disk on db1 hangs.
type stalledDisk struct{ *replica }

func (d stalledDisk) Status() daemonLedgerStatus {
	s := d.replica.Status()
	s.Problems = append(s.Problems, problem.Problem{Code: problem.LedgerDiskStalled, Node: "db1", What: "stalled"})
	return s
}

func TestAReloadIsRefusedWhileTheDiskIsStalled(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		m := c.machine["db1"]
		r := &running{process: &process{kernel: m.kernel}, replica: &replica{ledger: c.ledger, node: "db1"}}
		o := c.options(m, r)
		o.Ledger = stalledDisk{r.replica}
		d, ended := mustNew(t, o), make(chan error)
		ctx, stop := context.WithCancel(t.Context())
		go func() { ended <- d.Run(ctx) }()
		c.await("db1 announces db", 3*takeover)
		if err := d.Leave(ctx, []string{"db"}); err == nil || !strings.Contains(err.Error(), "disk is stalled") {
			t.Errorf("reload: %v", err)
		}
		stop()
		<-ended
	})
}

// What a process told its successor is true until the successor does something.
func TestWhatWasLeftIsBelievedOnce(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.protection = arbiter.ProtectLease
		c.held()
		c.replace("db2")
		time.Sleep(time.Second)
		c.want("demotions by one that was told", c.tape.count("db2 demote"), 0)
		c.kill("db2")
		c.start("db2")
		time.Sleep(time.Second)
		c.want("by one that wasn't", c.tape.count("db2 demote"), 1)
	})
}

func TestADaemonLeavesWhenNothingIsUnderWay(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.post = true
		c.hook = func(_ context.Context, _, stage string, _ hook.Facts) error {
			time.Sleep(map[string]time.Duration{"promote": time.Second, "post": 3 * time.Second}[stage])
			return nil
		}
		c.start("db1")
		c.await("db1 promote db", 3*takeover)
		if err := c.leave("db1", 500*time.Millisecond, "db"); err == nil || !strings.Contains(err.Error(), "db is not in a stable state: promoting; a reload does not interrupt that") {
			t.Errorf("while the promote hook runs: %v", err)
		}
		c.await("db1 announces db", time.Second)
		if err := c.leave("db1", time.Second, "db"); err == nil || !strings.Contains(err.Error(), "the post hook of db is running") {
			t.Errorf("while the post hook runs: %v", err)
		}
		if err := c.leave("db1", 3*time.Second, "db"); err != nil {
			t.Errorf("it does not wait for the post hook: %v", err)
		}
		c.want("hooks that ended", c.tape.count("db1 has done"), 2)
		c.start("db1")
		time.Sleep(10 * time.Second)
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
	})
}

// A holder whose beats are not agreed has no time to be replaced in.
func TestADaemonDoesNotLeaveWithoutALease(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.unplanned = true
		c.held()
		c.machine["db1"].running.replica.set(silent)
		time.Sleep(interval)
		if err := c.leave("db1", interval, "db"); err == nil ||
			!strings.Contains(err.Error(), "the lease of db has only") {
			t.Errorf("%v", err)
		}
		c.machine["db1"].running.replica.set(reachable)
		c.replace("db1")
		time.Sleep(10 * time.Second)
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
	})
}

// The group can't be taken because its former holder can't be fenced: it may be the device in the file that is to be mended.
func TestADaemonLeavesBetweenTwoFences(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
		c.kill("db1")
		time.Sleep(30 * time.Second)
		if err := c.leave("db2", 10*time.Second, "db"); err != nil {
			t.Fatal(err)
		}
		c.machine["db1"].bmc.set(func(b *bmc) { b.power = fence.PowerOn })
		c.start("db2")
		c.await("db2 binds db", 2*takeover)
	})
}

func TestAGroupThatTheNewFileTakesAwayIsHandedOverFirst(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		from := c.now()
		if err := c.leave("db1", time.Second); err != nil {
			t.Fatal(err)
		}
		at := from
		for _, step := range []string{"db1 demote db epoch 1", "db1 unbinds db", "ledger db1: release db", "db1 has left"} {
			at = c.awaitFrom(at, step, 2*time.Second)
		}
		c.awaitFrom(from, "db2 binds db epoch 2", 2*time.Second)
		c.want("shots", c.tape.count("db1 shoots")+c.tape.count("db2 shoots"), 0)
	})
}

func TestGroupsThatTheNewFileTakesAwayAreHandedOverTogether(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(context.Context, string, string, hook.Facts) error {
			time.Sleep(time.Second)
			return nil
		}
		c.alter = func(_ string, o *daemon.Options) {
			second := o.Groups[0]
			second.Name, second.Unique, second.Instances = "web", nil, slices.Clone(second.Instances)
			second.Instances[0].Router.VRID++
			o.Groups = append(o.Groups, second)
		}
		c.start("db1")
		c.await("db1 notifies holder: db1 holds web", 3*takeover)
		time.Sleep(takeover)
		if err := c.leave("db1", 1900*time.Millisecond); err != nil {
			t.Error(err)
		}
	})
}

// obstruct has writing a file of a node's run directory fail, as on a full disk, until the returned function is called.
func (c *cluster) obstruct(name, file string) (clear func()) {
	path := filepath.Join(c.machine[name].dir, file+".new")
	if err := os.MkdirAll(path, 0o700); err != nil {
		c.t.Error(err)
	}
	return func() {
		if err := os.Remove(path); err != nil {
			c.t.Error(err)
		}
	}
}

// Without these files the successor would demote, release and promote again what is up.
func TestADaemonDoesNotLeaveWhileItsRunDirectoryCannotBeWritten(t *testing.T) {
	for name, file := range map[string]string{"the reload state": "left.json.prepared", "a group's file": "groups/db.json"} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.held()
				clear := c.obstruct("db1", file)
				time.Sleep(ttl) // so that the group's file has to be written again
				before := len(c.tape.ordered("db1 "))
				err := c.leave("db1", time.Second) // it would hand db over first
				refused, ok := errors.AsType[*api.Error](err)
				if !ok || !strings.Contains(refused.What, "the run directory can't be written") || !strings.Contains(refused.Hint, "make room in "+c.machine["db1"].dir) {
					t.Errorf("%#v", err)
				}
				c.want("steps of db1", len(c.tape.ordered("db1 ")), before)
				clear()
				c.replace("db1")
				time.Sleep(10 * time.Second)
				c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
				c.want("epoch", c.db("db2").Epoch, uint64(1))
			})
		})
	}
}

// There was room when the reload began.
func TestARunDirectoryThatFillsUpMeanwhileKeepsTheDaemonFromLeaving(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			if node == "db1" && stage == "demote" {
				c.obstruct("db1", "left.json.prepared")
			}
			return nil
		}
		c.start("db1")
		c.await("db1 announces db", 3*takeover)
		if err := c.leave("db1", 10*time.Second); err == nil || !strings.Contains(err.Error(), "the run directory can't be written") {
			t.Errorf("%v", err)
		}
		c.await("db1 binds db epoch 2", 3*time.Second)
	})
}

func TestAHandOverThatTakesTooLongIsTakenBack(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, _, stage string, _ hook.Facts) error {
			if stage == "demote" {
				time.Sleep(time.Second)
			}
			return nil
		}
		c.start("db1")
		c.await("db1 announces db", 3*takeover)
		if err := c.leave("db1", 500*time.Millisecond); err == nil || !strings.Contains(err.Error(), "db is not") {
			t.Errorf("%v", err)
		}
		c.await("db1 binds db epoch 2", 3*time.Second)
	})
}

// With the new file the node can't reach the ledger: while there is time, it goes back to the one before.
func TestANewFileThatCutsTheNodeOffIsGivenUpInTime(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		if err := c.leave("db1", time.Second, "db"); err != nil {
			t.Fatal(err)
		}
		c.alter = func(node string, o *daemon.Options) {
			o.Trial = node == "db1"
			o.Ready = func() { c.tape.add("%s is ready", node) }
		}
		time.Sleep(absence)
		c.start("db1")
		c.machine["db1"].running.replica.set(silent)
		c.ended("db1", daemon.ErrUnagreed)
		time.Sleep(absence)
		c.alter = nil
		c.start("db1")
		time.Sleep(10 * time.Second)
		c.want("ready", c.tape.count("db1 is ready"), 0)
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
		c.want("epoch", c.db("db1").Epoch, uint64(1))
		c.want("notifications", c.tape.count("db1 notifies holder"), 1)
	})
}

// busyKernel is being compared for its first two seconds.
type busyKernel struct {
	daemon.Kernel
	unbound *atomic.Bool
}

func (busyKernel) Changed(context.Context) <-chan struct{} {
	changed := make(chan struct{}, 1)
	changed <- struct{}{}
	return changed
}

func (busyKernel) Reconcile() ([]string, error) {
	time.Sleep(2 * time.Second)
	return nil, nil
}

func (k busyKernel) Unbind(groups ...string) error {
	k.unbound.Store(true)
	return k.Kernel.Unbind(groups...)
}

// The process with the new file stands still until its lease is over. It goes back to the former
// file, but must not leave the address to the guard alone.
func TestAFileThatIsGivenUpTooLateLeavesNothingUp(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		if err := c.leave("db1", time.Second, "db"); err != nil {
			t.Fatal(err)
		}
		var stood atomic.Int64
		var unbound atomic.Bool
		c.alter = func(_ string, o *daemon.Options) {
			clock := o.Clock
			o.Clock = func() time.Duration { return clock() + time.Duration(stood.Load()) }
			o.Trial, o.Kernel = true, busyKernel{o.Kernel, &unbound}
		}
		c.start("db1")
		c.machine["db1"].running.replica.set(silent)
		time.Sleep(100 * time.Millisecond)
		stood.Store(int64(time.Minute))
		c.ended("db1", daemon.ErrUnagreed)
		c.want("taken down", unbound.Load(), true)
	})
}

func TestANewFileThatWorksIsInForceWithTheFirstRenewal(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.alter = func(node string, o *daemon.Options) {
			o.Trial = node == "db1"
			o.Ready = func() { c.tape.add("%s is ready", node) }
		}
		c.held()
		from := c.now()
		c.replace("db1")
		synctest.Wait()
		if _, ready := c.tape.find("db1 is ready", from); ready {
			t.Error("ready before the lease was renewed")
		}
		c.awaitFrom(from, "db1 is ready", time.Second)
		c.awaitFrom(from, "db1 announces db", time.Second) // there may be new addresses
		time.Sleep(10 * time.Second)
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
	})
}

// A group that is lost before its addresses are down has no lease, like one that was never renewed.
// But the trial of the file was over long before.
func TestAFileInForceIsNotGivenUpWithTheGroup(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.protection = arbiter.ProtectLease
		c.alter = func(_ string, o *daemon.Options) { o.Trial = true }
		c.held()
		c.replace("db1")
		time.Sleep(time.Minute)
		c.failKernel("db1", "unbind")
		c.machine["db1"].running.replica.set(silent)
		c.await("db2 binds db", 3*takeover)
		c.machine["db1"].running.replica.set(reachable)
		time.Sleep(ttl)
		c.failKernel("db1", "nothing")
		time.Sleep(ttl)
		c.want("holder", c.db("db1").Holder, "db2")
	})
}

// The new file has a ttl that is shorter than what was left of the lease, or a longer one.
func TestTheTTLOfAHolderIsChanged(t *testing.T) {
	for name, changed := range map[string]time.Duration{"shorter": time.Second, "longer": 12 * time.Second} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.held()
				c.alter = func(_ string, o *daemon.Options) { o.TTL, o.Margin = changed, changed/20 }
				c.replace("db1")
				time.Sleep(10 * time.Second)
				c.replace("db2")
				time.Sleep(10 * time.Second)
				c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
				c.want("shots", c.tape.count("db2 shoots"), 0)
			})
		})
	}
}

// With adverts every 20 ms a backup would be active after 80 ms of silence.
func TestBackupsBearTheSilenceOfADaemonThatIsReplaced(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.alter = func(_ string, o *daemon.Options) { o.Groups[0].Instances[0].Router.Interval = 20 * time.Millisecond }
		c.start("db1", "db2")
		c.await("db1 announces db", time.Second)
		time.Sleep(10 * time.Second)
		c.want("comes up on db2 beside db1, at its start", c.tape.count("db2 binds"), 0)
		c.replace("db1")
		time.Sleep(10 * time.Second)
		c.want("comes up on db2", c.tape.count("db2 binds"), 0)
		c.kill("db1")
		c.await("db2 binds db", 200*time.Millisecond)
	})
}

package daemon_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

// dogTime is after how long a watchdog resets its machine.
const dogTime = time.Second

// dog is a machine's watchdog. It belongs to the machine: it outlives the daemon.
type dog struct {
	tape  *tape
	node  string
	reset func()

	mu    sync.Mutex
	dev   claim.Device
	fail  error
	timer *time.Timer // nil while it does not run
}

func (d *dog) set(alter func(d *dog)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	alter(d)
}

func (d *dog) runs() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.timer != nil
}

// start begins its time anew.
func (d *dog) start() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.fail != nil {
		return d.fail
	}
	if d.timer != nil {
		d.timer.Stop()
	}
	d.timer = time.AfterFunc(dogTime, func() {
		d.set(func(d *dog) { d.timer = nil })
		if d.dev.Hard {
			d.tape.add("%s is reset by its watchdog", d.node)
			d.reset()
		}
	})
	return nil
}

// handle is the dog as one process reaches it.
type handle struct {
	*dog
	process *process
}

func (h handle) Open() (claim.Device, error) {
	if err := h.process.call("open", ""); err != nil {
		return claim.Device{}, err
	}
	if err := h.start(); err != nil {
		return claim.Device{}, err
	}
	h.tape.add("%s arms its watchdog", h.node)
	return h.dev, nil
}

func (h handle) Feed() error {
	if err := h.process.call("feed", ""); err != nil {
		return err
	}
	return h.start()
}

func (h handle) Close() error {
	if err := h.process.call("close", ""); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tape.add("%s stops its watchdog", h.node)
	h.timer.Stop()
	h.timer = nil
	return nil
}

// watched gives both members a hardware watchdog, has the group accept it, and lets no BMC answer.
func (c *cluster) watched() {
	c.accept = arbiter.AcceptOf(arbiter.Released, arbiter.NewBoot, arbiter.PowerOffVerified, arbiter.OperatorAttested, arbiter.WatchdogAssumed)
	for _, m := range c.machine {
		m.dog = &dog{tape: c.tape, node: m.name, reset: func() { c.reset(m) }, dev: claim.Device{Name: "iTCO", Timeout: dogTime, Hard: true, Stops: true}}
		m.bmc.set(func(b *bmc) { b.power = fence.PowerUnknown })
	}
	c.t.Cleanup(func() {
		for _, m := range c.machine {
			m.dog.set(func(d *dog) {
				if d.timer != nil {
					d.timer.Stop()
				}
			})
		}
	})
}

// reset is the end of a machine's life, whether its daemon runs or not.
func (c *cluster) reset(m *machine) {
	if r := m.running; r != nil {
		r.process.mu.Lock()
		r.process.dead = true
		r.process.mu.Unlock()
		r.replica.set(silent)
		for _, l := range r.links {
			l.unplug()
		}
	}
	c.cutOff(m)
}

// bury forgets the daemon of a machine that was reset.
func (c *cluster) bury(name string) {
	m := c.machine[name]
	r := m.running
	m.running = nil
	m.dir += "+"
	c.t.Cleanup(func() {
		r.stop(errors.New("the end"))
		<-r.done
	})
}

func (c *cluster) watchdog(asked, node string) *api.Watchdog {
	c.t.Helper()
	for _, n := range c.status(asked).Nodes {
		if n.Name == node {
			return n.Watchdog
		}
	}
	return nil
}

func TestTheWatchdogIsArmedWhileSomethingIsHeld(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.held()
		time.Sleep(time.Minute)
		c.want("armed, in the ledger", c.ledger.record().Nodes["db1"].Watchdog, arbiter.Watchdog{Device: "iTCO", TimeoutMS: 1000, Hard: true})
		c.want("armed, as another shows it", *c.watchdog("db2", "db1"), api.Watchdog{Armed: true, Device: "iTCO", TimeoutMS: 1000, Evidence: true})
		c.want("of the node itself", c.watchdog("db1", "db1").State, "armed")
		c.want("of who holds nothing", c.watchdog("db2", "db2").State, "not needed")
		c.want("not unprotected, without a path", len(c.db("db2").Unprotected), 0)
		if err := c.stop("db1"); err != nil {
			t.Fatal(err)
		}
		want := []string{"db1 arms its watchdog", "db1 demote db epoch 1", "db1 unbinds db", "db1 stops its watchdog"}
		got := c.tape.ordered("db1 arms", "db1 demote", "db1 unbinds", "db1 stops", "db1 is reset")
		c.want("what happened", strings.Join(got, ", "), strings.Join(want, ", "))
		c.want("runs on", c.machine["db1"].dog.runs(), false)
	})
}

// The group moves, and the daemon goes on: the ledger is told before the device is stopped.
func TestItIsToldBeforeTheWatchdogIsStopped(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.held()
		from := c.now()
		if _, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", To: "db2"}); err != nil {
			t.Fatal(err)
		}
		stopped := c.awaitFrom(from, "db1 stops its watchdog", takeover)
		if told := c.awaitFrom(from, "ledger db1: arm db1/boot-1.i-db1 with no watchdog", takeover); told > stopped {
			t.Errorf("told at %v, stopped at %v", told, stopped)
		}
		c.awaitFrom(from, "db2 arms its watchdog", takeover)
		time.Sleep(10 * time.Second)
		c.want("resets", c.tape.count("db1 is reset")+c.tape.count("db2 is reset"), 0)
	})
}

func TestACutOffHolderIsResetAndReplaced(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.hook = func(ctx context.Context, node, stage string, _ hook.Facts) error {
			if stage == "demote" { // the service hangs
				<-ctx.Done()
			}
			return context.Cause(ctx)
		}
		c.held()
		c.machine["db1"].running.replica.set(silent)
		cut := c.now()
		reset := c.await("db1 is reset by its watchdog", ttl)
		c.bury("db1")
		if reset-cut < ttl-interval-dogTime/2 {
			t.Errorf("reset %v after its last beat at best: an election would do that", reset-cut)
		}
		promoted := c.await("db2 promote db epoch 2", 3*takeover)
		if least := cut - interval + takeover + dogTime; promoted < least {
			t.Errorf("promoted at %v, before %v", promoted, least)
		}
		if most := cut + takeover + dogTime + 2*margin + interval; promoted > most {
			t.Errorf("promoted at %v, long after %v", promoted, most)
		}
		c.awaitFrom(promoted, "db2 announces db", takeover)
		c.want("evidence", c.db("db2").Evidence, string(arbiter.WatchdogAssumed))
		c.want("in the history", c.status("db2").Fences[0].Method, "watchdog iTCO")
	})
}

// Some renewals are lost during an election, and no watchdog resets a node for that.
func TestLostRenewalsResetNobody(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.held()
		for range 5 {
			c.machine["db1"].running.replica.set(silent)
			time.Sleep(ttl / 3)
			c.machine["db1"].running.replica.set(reachable)
			time.Sleep(ttl)
		}
		c.want("resets", c.tape.count("db1 is reset"), 0)
		c.want("still holds", c.db("db1").Role, "holder")
	})
}

func TestAServiceThatDoesNotComeDownIsReset(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			if stage == "demote" && node == "db1" {
				return errors.New("exit status 1")
			}
			return nil
		}
		c.held()
		from := c.now()
		ctx, cancel := context.WithTimeout(t.Context(), interval)
		defer cancel()
		if _, err := c.machine["db1"].running.Switchover(ctx, api.SwitchoverRequest{Group: "db", To: "db2"}); err == nil {
			t.Error("it moved")
		}
		reset := c.awaitFrom(from, "db1 is reset by its watchdog", 30*time.Second)
		c.bury("db1")
		if attempts := c.tape.count("db1 demote db"); attempts < 2 || reset-from < 5*time.Second {
			t.Errorf("reset %v after %d attempts to demote", reset-from, attempts)
		}
		c.start("db1")
		c.await("db2 announces db", 10*takeover)
		c.want("evidence", c.db("db2").Evidence, string(arbiter.NewBoot))
	})
}

func TestASoftWatchdogIsNoEvidence(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.machine["db1"].dog.set(func(d *dog) { d.dev = claim.Device{Name: "Software Watchdog", Timeout: dogTime, Stops: true} })
		c.held()
		c.says(errors.New(strings.Join(c.status("db1").Warnings, "; ")), "Software Watchdog", "can't replace fencing")
		c.says(errors.New(strings.Join(c.db("db2").Unprotected, "; ")), "no fence device of db1 works")
		c.kill("db1")
		time.Sleep(time.Minute)
		c.want("claims", c.tape.count("db2 promote"), 0)
		c.says(errors.New(c.db("db2").Blocked), "fencing of db1 failed, so the node may still be running")
	})
}

func TestARestartInTimeFeedsTheWatchdogOn(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.held()
		c.kill("db1")
		time.Sleep(dogTime / 2)
		c.start("db1")
		time.Sleep(time.Minute)
		c.want("resets", c.tape.count("db1 is reset"), 0)
		c.want("role", c.db("db1").Role, "holder")
		c.want("armed", c.ledger.record().Nodes["db1"].Watchdog.Proves(), true)
	})
}

func TestAKilledDaemonIsAResetMachine(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.held()
		c.kill("db1")
		c.await("db1 is reset by its watchdog", dogTime)
		c.await("db2 announces db", 3*takeover)
		c.want("evidence", c.db("db2").Evidence, string(arbiter.WatchdogAssumed))
	})
}

func TestADeviceThatCannotBeArmedIsTold(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.machine["db1"].dog.set(func(d *dog) { d.fail = errors.New("device or resource busy") })
		c.held()
		c.want("role", c.db("db1").Role, "holder")
		c.says(errors.New(strings.Join(c.status("db1").Warnings, "; ")), "watchdog of db1 does not work: device or resource busy")
		c.want("told", c.ledger.record().Nodes["db1"].Watchdog.Armed(), false)
		c.machine["db1"].dog.set(func(d *dog) { d.fail = nil })
		c.await("db1 arms its watchdog", 10*time.Second)
		time.Sleep(interval)
		c.want("told", c.ledger.record().Nodes["db1"].Watchdog.Proves(), true)
	})
}

// A cluster that is stopped all at once has no quorum in the end: nobody is reset for that.
func TestTheEndWithoutAQuorumStopsTheWatchdog(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.held()
		c.machine["db1"].running.replica.set(silent)
		if err := c.stop("db1"); err != nil {
			t.Fatal(err)
		}
		c.want("runs on", c.machine["db1"].dog.runs(), false)
		synctest.Sleep(5 * time.Second)
		c.want("resets", c.tape.count("db1 is reset"), 0)
	})
}

func TestOneThatCannotBeStoppedIsToldAndFed(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.machine["db1"].dog.set(func(d *dog) { d.dev.Stops = false })
		c.held()
		c.says(errors.New(strings.Join(c.status("db1").Warnings, "; ")), "can't be stopped (nowayout): 1s after the daemon ends")
		if _, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", To: "db2"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * takeover)
		c.machine["db1"].running.replica.set(silent)
		time.Sleep(time.Minute)
		c.want("resets", c.tape.count("db1 is reset"), 0)
		c.machine["db1"].running.replica.set(reachable)
	})
}

func TestGroupsShareTheWatchdog(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.shared = []string{"mail"}
		c.held()
		move := func(group string) {
			t.Helper()
			if _, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: group, To: "db2"}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(takeover)
		}
		move("db")
		c.want("still armed for the other group", c.ledger.record().Nodes["db1"].Watchdog.Proves() && c.machine["db1"].dog.runs(), true)
		c.want("stops", c.tape.count("db1 stops its watchdog"), 0)
		move("mail")
		c.want("stops", c.tape.count("db1 stops its watchdog"), 1)
		c.want("told again after each take", c.ledger.record().Nodes["db2"].Watchdog.Proves(), true)
		c.want("resets", c.tape.count("db1 is reset")+c.tape.count("db2 is reset"), 0)
	})
}

func TestADeviceThatIsNotRetriedNamesTheReload(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.watched()
		c.machine["db1"].dog.set(func(d *dog) { d.fail = errors.New("device or resource busy") })
		c.held()
		c.want("while it is retried", c.problemOf("db1", problem.WatchdogBroken).Command, "")
		if _, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(ttl)
		c.want("on a backup", c.problemOf("db1", problem.WatchdogBroken).Command, "solevip reload")
	})
}

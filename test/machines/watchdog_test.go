package machines_test

import (
	"errors"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/guest/guesttest"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

func upWithWatchdogs(t *testing.T, o lab.Options) cluster {
	guesttest.Require(t)
	o.TTL, o.Watchdog = 10*time.Second, true
	o.Group = []string{"accept: [released, power-off-verified, watchdog-assumed]"}
	c := newCluster(t, o)
	c.must(c.Up())
	return c
}

func TestGuestsWithWatchdogs(t *testing.T) {
	tier.Long(t)
	c := upWithWatchdogs(t, lab.Options{NoFailsafe: true}) // promises would hide late beats
	c.story("loss", func(c cluster) { c.survivesNetwork("delay 50ms 10ms loss 5%") })
	c.story("delay", func(c cluster) { c.survivesNetwork("delay 200ms") })
	c.story("busy host", cluster.survivesBusyHost)
	c.story("hung kernel", func(c cluster) { c.isResetBeforeTakeover(c.Hang) })
	c.story("frozen daemon", func(c cluster) { c.isResetBeforeTakeover(c.Freeze) })
}

// Promises feed the watchdog of a holder without a ledger, and its peer counts from the last one.
func TestGuestsInFailsafe(t *testing.T) {
	tier.Long(t)
	c := upWithWatchdogs(t, lab.Options{Remote: true})
	c.story("ledger away", func(c cluster) {
		c.keepsHolder(func(string) {
			c.loseLedger()
			c.must(c.Heal())
		})
	})
	c.story("frozen daemon", func(c cluster) {
		c.isResetBeforeTakeover(func(holder string) error {
			c.loseLedger(holder)
			return c.Freeze(holder)
		})
	})
}

// loseLedger cuts members off from the arbiters, and checks for three ttls that nobody is reset.
func (c cluster) loseLedger(members ...string) {
	boots := func() string { return c.Guest("db1").BootID() + " " + c.Guest("db2").BootID() }
	holder, before := c.awaitHolder(""), boots()
	c.must(c.Cut(c.FromLedger(members...)...))
	c.must(c.observer.Watch(c.ctx(), 3*c.TTL))
	if now := c.awaitHolder(""); now != holder || boots() != before {
		c.t.Fatalf("%s answers after %s; the boots were %s, and are %s", now, holder, before, boots())
	}
}

func (c cluster) awaitArmed(node string) api.Status {
	c.t.Helper()
	return c.awaitNode(node, func(m api.Machine) bool { return m.Watchdog != nil && m.Watchdog.Evidence })
}

// keepsHolder checks that a disturbance neither resets the holder nor moves the address.
func (c cluster) keepsHolder(disturb func(holder string)) {
	holder, _ := c.roles()
	epoch, boot := lab.GroupOf(c.awaitArmed(holder)).Epoch, c.Guest(holder).BootID()
	disturb(holder)
	group := lab.GroupOf(c.awaitNode(holder, func(api.Machine) bool { return true }))
	if reset := c.Guest(holder).BootID() != boot; reset || group.Epoch != epoch || !group.Up {
		c.t.Errorf("%s held epoch %d; reset: %v; now: %+v", holder, epoch, reset, group)
	}
}

// survivesNetwork applies netem to everything that the nodes send, for three ttls.
func (c cluster) survivesNetwork(netem string) {
	c.keepsHolder(func(string) {
		for _, n := range c.Machines() {
			c.sh(n.Name, "tc qdisc add dev eth0 root netem "+netem)
		}
		c.must(c.observer.Watch(c.ctx(), 3*c.TTL))
		for _, n := range c.Machines() {
			c.sh(n.Name, "tc qdisc del dev eth0 root")
		}
	})
}

// survivesBusyHost has the backup down, and lets the holder and the arbiter run only in turns.
func (c cluster) survivesBusyHost() {
	c.keepsHolder(func(holder string) {
		c.must(c.Stop(c.ctx(), lab.Other(holder)))
		c.must(c.observer.Watch(c.ctx(), c.TTL)) // the ledger may change its leader now
		for began := time.Now(); time.Since(began) < 3*c.TTL; {
			c.must(c.Pause(holder, 300*time.Millisecond))
			c.must(c.Pause("arb", 300*time.Millisecond))
		}
		c.must(c.Start(lab.Other(holder)))
	})
}

// isResetBeforeTakeover checks the assumption behind watchdog-assumed. The holder's BMC is cut off,
// and the time of the reset comes from the emulator.
func (c cluster) isResetBeforeTakeover(fault func(node string) error) {
	holder, backup := c.roles()
	c.awaitArmed(holder)
	boot := c.Guest(holder).BootID()
	monitor, err := c.Guest(holder).Monitor(c.ctx())
	c.must(err)
	defer monitor.Close()
	c.must(c.Cut(c.FromAll(holder + "-bmc")...))

	began := time.Now()
	c.must(fault(holder))
	reset, err := monitor.AwaitWatchdog(c.ctx())
	c.must(err)
	c.must(c.Cut(c.FromPeers(holder)...)) // or its new boot might register before the takeover
	c.expectTakeover(backup, "watchdog-assumed")
	for _, span := range c.observer.Report(began, time.Now()).Holders {
		if span.Node != backup {
			continue
		}
		c.t.Logf("%s answered %v after the reset of %s", backup, span.From.Sub(reset).Round(time.Millisecond), holder)
		if span.From.Before(reset) {
			c.t.Error("the takeover came before the reset")
		}
	}

	c.eventually(func() error {
		if c.Guest(holder).BootID() == boot {
			return errors.New(holder + " has not booted again")
		}
		return nil
	})
	c.must(c.Heal(c.FromPeers(holder)...))
	c.awaitRegistered(holder)
	c.must(c.Heal())
}

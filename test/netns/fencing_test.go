package netns_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/bmc"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// shooting kills the daemon of the holder, whose BMC takes its time, and waits until its peer has
// shot. The power goes a second later.
func (c *cluster) shooting(holder string) *bmc.BMC {
	c.t.Helper()
	b, err := c.BMC(holder)
	c.must(err)
	c.must(b.Slow(time.Second))
	c.must(c.Kill(holder))
	c.until("the BMC of "+holder+" is told off", func() bool { return c.shots(b) > 0 })
	return b
}

// shots counts how often a BMC was told to cut the power.
func (c *cluster) shots(b *bmc.BMC) int {
	c.t.Helper()
	commands, err := b.Commands()
	c.must(err)
	return len(slices.DeleteFunc(commands, func(s string) bool { return s != "set power 0" }))
}

// until waits for something that nobody tells.
func (c *cluster) until(what string, is func() bool) {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	for !is() {
		select {
		case <-ctx.Done():
			c.t.Fatalf("not yet: %s", what)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// The fencer dies, or hangs, right after the command: it finishes what it began, and the machine that
// is off by then isn't shot again.
func TestFencerKilledOrFrozenMidShot(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t)
	for _, way := range []struct {
		name     string
		end, run func(string) error
	}{{"killed", c.Kill, c.Start}, {"frozen", c.Freeze, c.Thaw}} {
		holder, from := c.holder(), time.Now()
		fencer := lab.Other(holder)
		b := c.shooting(holder)
		before := c.shots(b)
		c.must(way.end(fencer))
		c.until(holder+" is off", func() bool { return !c.Powered(holder) })
		c.must(way.run(fencer))
		c.answers(fencer)
		s := c.says(fencer, func(s api.Status) bool { return lab.GroupOf(s).Holder == fencer && lab.GroupOf(s).Suspect == "" })
		if g := lab.GroupOf(s); g.Evidence != "power-off-verified" || c.shots(b) != before {
			t.Errorf("fencer %s: evidence %q, and %d more shots", way.name, g.Evidence, c.shots(b)-before)
		}
		note("fencer "+way.name+" mid-shot", c.TTL, c.judge.Report(from, time.Now()))
		c.must(b.Slow(0))
		c.must(c.PowerOn(holder))
		c.whole()
	}
}

// The simulator hangs right after the command. The power goes, and nobody can know: nothing is
// claimed until it can be read.
func TestBMCFrozenMidShot(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t)
	before, holder := c.epoch("db1"), c.holder()
	b := c.shooting(holder)
	c.must(b.Freeze())
	c.until(holder+" is off", func() bool { return !c.Powered(holder) })
	successor, from := lab.Other(holder), time.Now()
	c.says(successor, func(s api.Status) bool { return tried(s, holder) })
	if r := c.watch(from, 0); lastAnswer(r, successor).After(from) {
		t.Errorf("claimed though nothing was read: %+v", r.Holders)
	}
	c.must(b.Thaw())
	c.answers(successor)
	c.tookOver(lab.Result{Holder: holder}, before, "power-off-verified")
}

// The BMC shares the power of its host, and dies with it. The block is told with its ways out, and ends by
// itself when the power returns.
func TestBMCDiesWithItsHost(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newClusterOff(t)
	// The lab's machines can't be recognized, so a new boot is evidence only if the group accepts it.
	c.edit("    protection: fence\n", "    protection: fence\n    accept: [released, new-boot, power-off-verified, operator-attested]\n")
	c.must(c.Up())
	c.whole()
	before, holder := c.epoch("db1"), c.holder()
	successor, dark := lab.Other(holder), c.FromAll(lab.BMCPort(holder))
	c.must(c.Cut(dark...))
	from := time.Now()
	c.must(c.PowerOff(holder))
	c.silent()
	c.says(successor, func(s api.Status) bool {
		return tried(s, holder) && strings.Contains(lab.GroupOf(s).Reason, "solevip fence confirm "+holder)
	})
	if r := c.watch(from, 0); lastAnswer(r, successor).After(from) {
		t.Errorf("claimed though nothing is known of %s: %+v", holder, r.Holders)
	}
	c.must(c.PowerOn(holder)) // a BMC takes longer to boot than this machine: it doesn't answer yet
	c.whole()
	g := lab.GroupOf(c.status(successor))
	if g.Epoch <= before || g.Evidence != "new-boot" && g.Previous == holder {
		t.Errorf("epoch %d (before: %d), evidence %q of %q; want new-boot", g.Epoch, before, g.Evidence, g.Previous)
	}
	c.must(c.Heal(dark...))
	if b, err := c.BMC(holder); err != nil || c.shots(b) > 0 {
		t.Errorf("%s was shot, or: %v", holder, err)
	}
}

// A BMC that says off of a machine that is on is believed only while that machine is cut off. As
// soon as it can read the ledger it drops everything, says so, and stays out until it is restarted.
func TestBMCThatLies(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t)
	before, holder := c.epoch("db1"), c.holder()
	successor := lab.Other(holder)
	b, err := c.BMC(holder)
	c.must(err)
	c.must(b.Lie(true))
	c.must(c.Freeze(holder))
	c.says(successor, func(s api.Status) bool {
		return slices.ContainsFunc(s.Fences, func(f api.Fence) bool { return strings.Contains(f.Detail, "responds to ping and on the cluster port") })
	})
	c.must(c.Cut(c.FromPeers(holder)...))
	c.answers(successor)
	c.tookOver(lab.Result{Holder: holder}, before, "power-off-verified")
	if !c.Powered(holder) {
		t.Fatalf("%s is off: the BMC did not lie", holder)
	}

	const alarm = "was declared dead, but is still running; reboot"
	c.must(c.Heal())
	c.must(c.Thaw(holder))
	c.says(holder, func(s api.Status) bool {
		return slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.Contains(w, alarm) })
	})
	if has, err := c.HasVIP(holder); has || err != nil {
		t.Errorf("%s has the VIP: %v, %v", holder, has, err)
	}
	log, err := os.ReadFile(c.Log(holder))
	if err != nil || !strings.Contains(string(log), alarm) || !strings.Contains(string(log), "level=ERROR") {
		t.Errorf("the log of %s has no alarm: %v", holder, err)
	}
	c.must(b.Lie(false))
	c.must(c.PowerOff(holder))
	c.must(c.PowerOn(holder))
	c.whole()
	if g := lab.GroupOf(c.status(holder)); g.Role != "backup" || g.Holder != successor {
		t.Errorf("%s is %s; %s holds it", holder, g.Role, g.Holder)
	}
}

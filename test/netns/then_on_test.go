package netns_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// A fenced machine gets its power back by its BMC, once the group is up elsewhere, and comes back as a
// backup. Then an operator rehearses the same on it.
func TestFencedMachineComesBackByItself(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t, func(o *lab.Options) { o.ThenOn = true })
	before := c.epoch("db1")
	r := c.play(lab.Killed, 0)
	c.tookOver(r, before, "power-off-verified")
	c.says(r.Successor, func(s api.Status) bool { return s.Fences[0].State == "on" && s.Fences[0].Target == r.Holder })
	from := time.Now()
	c.whole()
	if g := lab.GroupOf(c.status(r.Holder)); g.Role != "backup" {
		t.Errorf("%s is %s (%s)", r.Holder, g.Role, g.Reason)
	}

	out, err := c.shoot(r.Successor, r.Holder)
	c.must(err)
	if !strings.Contains(out, r.Holder+" is off, by ipmi") || !strings.Contains(out, "power-on afterwards: on (on ") {
		t.Errorf("fence test --shoot says:\n%s", out)
	}
	c.whole()
	c.nobodyElseMoved(c.watch(from, c.TTL), r.Successor)
	bmc, err := c.BMC(r.Holder)
	c.must(err)
	commands, err := bmc.Commands()
	c.must(err)
	if want := []string{"set power 0", "set power 1", "set power 0", "set power 1"}; !slices.Equal(commands, want) {
		t.Errorf("the BMC was told %q, want %q", commands, want)
	}
}

// The daemon that has cut the power is killed before it can switch the machine on.
func TestOwedPowerOutlivesItsDaemon(t *testing.T) {
	tier.Lab(t)
	onAllLedgers(t, func(p *couple) {
		p.must(p.Kill(p.first))
		p.until("the holder is off", func() bool { return !p.Powered(p.first) })
		p.must(p.Kill(p.successor))
		p.must(p.Start(p.successor))
		p.until("the holder is on again", func() bool { return p.Powered(p.first) })
		p.whole()
	}, func(o *lab.Options) { o.ThenOn = true })
}

func (c *cluster) shoot(on, node string) (string, error) {
	ctx, cancel := c.within()
	defer cancel()
	return c.Ask(ctx, on, node+"\n", "fence", "test", node, "--shoot")
}

// nobodyElseMoved checks that the holder went on as if nothing had happened.
func (c *cluster) nobodyElseMoved(r lab.Report, holder string) {
	c.t.Helper()
	c.unnoticed(r)
	if last := r.LastHolder(); last != holder {
		c.t.Errorf("%q answers, not %s", last, holder)
	}
}

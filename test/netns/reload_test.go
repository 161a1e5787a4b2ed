package netns_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// edit changes the file that all machines share.
func (c *cluster) edit(from, to string) {
	c.t.Helper()
	text, err := os.ReadFile(c.ConfigFile())
	c.must(err)
	if !strings.Contains(string(text), from) {
		c.t.Fatalf("no %q in\n%s", from, text)
	}
	c.must(os.WriteFile(c.ConfigFile(), []byte(strings.ReplaceAll(string(text), from, to)), 0o600))
}

// reload is what an operator types on a machine.
func (c *cluster) reload(node string) error {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	_, err := c.Ask(ctx, node, "", "reload")
	return err
}

// unmoved watches on, and checks that no client noticed a thing since.
func (c *cluster) unmoved(what string, from time.Time, holder string, epoch uint64) {
	c.t.Helper()
	r := c.watch(from, c.TTL)
	note(what, c.TTL, r)
	c.nothingMoved(r, holder, epoch)
	if c.Protection != "vrrp" {
		c.whole() // the holder beats, and does not live on promises
	}
}

func TestReload(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, protection := range []string{"fence", "lease"} {
		t.Run(protection, func(t *testing.T) {
			c := newCluster(t, func(o *lab.Options) { o.Protection = protection })
			holder := c.holder()
			epoch := c.epoch(holder)

			from := time.Now()
			c.edit("priority: {db1: 200, db2: 100}", "priority: {db1: 201, db2: 99}")
			for _, n := range c.Machines() {
				c.must(c.reload(n.Name))
			}
			c.must(c.reload(holder))
			c.unmoved("reload of all daemons, "+protection, from, holder, epoch)

			from = time.Now()
			c.edit("vrid:", "vird:")
			if err := c.reload(holder); err == nil || !strings.Contains(err.Error(), "unknown key; did you mean vrid?") || !strings.Contains(err.Error(), "is missing") {
				t.Errorf("reload of a file with two mistakes: %v", err)
			}
			s := c.says(holder, func(s api.Status) bool { return len(s.Configuration.Refused) > 1 })
			if warnings := strings.Join(s.Warnings, "\n"); !strings.Contains(warnings, "still uses the previous configuration") {
				t.Errorf("warnings: %s", warnings)
			}
			c.unmoved("reload of a wrong file, "+protection, from, holder, epoch)
		})
	}
}

func TestReloadWithoutALedger(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newClusterOff(t, func(o *lab.Options) { o.Protection = "vrrp" })
	c.must(c.Up())
	c.watch(time.Now(), c.TTL) // both may have been active at first
	holder := c.holder()
	c.since = time.Now()
	from, epoch := c.since, c.epoch(holder)
	for range 3 {
		c.must(c.reload(lab.Other(holder)))
		c.must(c.reload(holder))
	}
	c.unmoved("reload of all daemons, vrrp", from, holder, epoch)
}

// What only shows when the new file is at work is taken back in time.
func TestReloadOfAFileThatCutsTheNodeOff(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	// Half of the lease must be enough to start twice and to beat, also on a busy machine.
	c := newCluster(t, func(o *lab.Options) { o.TTL = tolerant(4 * time.Second) })
	holder := c.holder()
	epoch := c.epoch(holder)
	me, _ := lab.NodeNamed(holder)
	for what, change := range map[string][2]string{
		"an address that the machine hasn't":  {me.Addr.String(), "10.77.0.99"},
		"a port at which nobody else listens": {"  nodes:\n", "  port: 7421\n  nodes:\n"},
	} {
		from := time.Now()
		c.edit(change[0], change[1])
		if err := c.reload(holder); err == nil || !strings.Contains(err.Error(), "was not applied; the daemon keeps its previous configuration") {
			t.Errorf("reload with %s: %v", what, err)
		}
		c.edit(change[1], change[0])
		c.unmoved("reload with "+what, from, holder, epoch)
	}
	c.must(c.reload(holder))
}

// The others are reloaded first, so for a while their file has an address at which nobody listens.
func TestReloadWithAnotherAddressForTheHolder(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t, func(o *lab.Options) { o.TTL = tolerant(4 * time.Second) })
	holder := c.holder()
	epoch, from := c.epoch(holder), time.Now()
	me, _ := lab.NodeNamed(holder)
	c.edit(me.Addr.String(), "10.77.0.98")
	if err := c.reload("arb"); err == nil || !strings.Contains(err.Error(), "nothing responds at 10.77.0.98:7420") {
		t.Errorf("reload with an address that no machine has: %v", err)
	}
	c.edit("10.77.0.98", "10.77.0.99")
	_, err := c.in(holder, "ip", "address", "add", "10.77.0.99/24", "dev", "eth0")
	c.must(err)
	for _, node := range []string{"arb", lab.Other(holder), holder} {
		c.must(c.reload(node))
	}
	c.unmoved("reload with another address for the holder", from, holder, epoch)
}

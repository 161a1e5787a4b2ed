package netns_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/host/hardware"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// The nodes' notes say that an older release has taken part, as after the upgrade of the last one.
func TestAnUpgradedClusterTakesTheDefaultTTL(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newClusterOff(t, func(o *lab.Options) { o.Defaults, o.DefaultTTL, o.TTL = true, true, 10*time.Second })
	for _, n := range c.Machines() {
		state := filepath.Join(c.Dir, n.Name, "state")
		c.must(os.MkdirAll(state, 0o700))
		c.must(os.WriteFile(filepath.Join(state, "platforms.json"), []byte(`{"older": true}`), 0o600))
	}
	c.must(c.Up())
	c.whole()
	holder, epoch := c.holder(), c.epoch("db1")

	ttl, pause := "ttl=3s", time.Second
	if hardware.Inspect(os.DirFS("/")).Virtual {
		ttl, pause = "ttl=10s", 6*time.Second
	}
	for _, n := range c.Machines() {
		c.until(n.Name+" starts with "+ttl, func() bool {
			log, _ := os.ReadFile(c.Log(n.Name))
			return strings.Contains(string(log), " "+ttl+" margin=")
		})
	}
	c.whole()
	c.must(c.Freeze(holder))
	time.Sleep(pause)
	c.must(c.Thaw(holder))
	if c.whole(); c.holder() != holder || c.epoch("db1") != epoch {
		t.Errorf("the group went from %s in epoch %d to %s in epoch %d", holder, epoch, c.holder(), c.epoch("db1"))
	}
}

func TestAHolderThatIsOffGetsNoGrace(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newCluster(t, func(o *lab.Options) { o.Grace = time.Hour })
	holder := c.holder()
	other := lab.Other(holder)
	c.must(c.PowerOff(other))
	c.must(c.PowerOff(holder))
	c.must(c.PowerOn(other))
	c.until(other+" has the group up", func() bool {
		g := lab.GroupOf(c.status(other))
		return g.Holder == other && g.Up
	})
}

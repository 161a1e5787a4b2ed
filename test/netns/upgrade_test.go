package netns_test

import (
	"os"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/published"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestARollingUpgradeLosesNoPing(t *testing.T) {
	tier.Long(t)
	published.V050.Need(t)
	t.Parallel()
	program, err := published.V050.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, func(o *lab.Options) { o.Binary, o.TTL = program, tolerant(4*time.Second) })
	holder := c.holder()
	from, epoch := time.Now(), c.epoch(holder)

	c.must(os.Symlink(solevip, program+".new"))
	c.must(os.Rename(program+".new", program))
	for _, node := range []string{"arb", lab.Other(holder), holder} {
		c.must(c.reload(node))
		waits := node != holder // only a daemon of this release knows of the next version
		c.says(node, func(s api.Status) bool { return s.Quorum && (s.Upgrade != nil) == waits })
	}
	c.unmoved("upgrade from 0.5.0", from, holder, epoch)
}

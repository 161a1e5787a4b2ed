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

// The old server still has the VIP when the cluster starts for the first time. No node claims it
// until an operator says so. From then on the old server delays nothing, not even a takeover.
func TestAddressConflict(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newClusterOff(t)
	c.must(c.judge.Stop()) // it would see two holders, and one of them is no node
	c.judge = nil
	if out, err := c.in("client", "ip", "addr", "add", lab.VIP.String()+"/32", "dev", "eth0"); err != nil {
		t.Fatal(out)
	}
	link, err := c.in("client", "cat", "/sys/class/net/eth0/address")
	c.must(err)
	mac := strings.TrimSpace(link)
	contested := func(s api.Status) bool {
		return slices.ContainsFunc(lab.GroupOf(s).Contested, func(s api.AddressConflict) bool { return s.MAC == mac })
	}
	c.must(c.Up())
	for _, node := range []string{"db1", "db2"} {
		if s := c.says(node, contested); lab.GroupOf(s).Epoch != 0 {
			t.Errorf("it was claimed: %+v", lab.GroupOf(s))
		}
	}
	ctx, cancel := c.within()
	defer cancel()
	if out, err := c.Ask(ctx, "db1", "", "switchover", lab.GroupOf(c.status("db1")).Name, "--force"); err != nil {
		t.Fatal(out, err)
	}
	holds := func(s api.Status) bool { return lab.GroupOf(s).Held && lab.GroupOf(s).Holder == s.Node }
	c.says("db1", func(s api.Status) bool { return holds(s) && contested(s) })
	c.must(c.Kill("db1"))
	killed := time.Now()
	c.says("db2", holds)
	t.Logf("db2 holds it %v after the kill", time.Since(killed).Round(time.Millisecond))
	c.says("db2", func(s api.Status) bool { return holds(s) && contested(s) })
	if out, err := c.in("client", "ip", "addr", "del", lab.VIP.String()+"/32", "dev", "eth0"); err != nil {
		t.Fatal(out)
	}
	c.says("db2", func(s api.Status) bool { return holds(s) && !contested(s) })
}

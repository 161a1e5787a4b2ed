package machines_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// With its ttl the host may stall for 15 s without a failover.
func TestGuestLosesPowerAndReturns(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, lab.Options{TTL: 20 * time.Second})
	c.must(c.Up())
	first, second := c.roles()
	boot := c.Guest(first).BootID()

	c.must(c.PowerOff(first))
	c.expectTakeover(second, "power-off-verified")

	c.must(c.PowerOn(first))
	group := lab.GroupOf(c.awaitRegistered(first))
	if c.Guest(first).BootID() == boot {
		t.Errorf("%s still has the boot id %s", first, boot)
	}
	has, err := c.HasVIP(first)
	c.must(err)
	if has || group.Holder != second {
		t.Errorf("after its return %s has the address: %v, and names %q as the holder", first, has, group.Holder)
	}
}

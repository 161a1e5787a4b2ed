package daemon_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/vrrp"
)

// Another cluster on the same network has the same VRID, and keeps a group from coming up. The status
// says whose router that is, and what to do.
func TestAnotherClusterWithTheSameVRIDIsNamed(t *testing.T) {
	for _, p := range []arbiter.Protection{arbiter.ProtectVRRP, arbiter.ProtectFence} {
		t.Run(string(p), func(t *testing.T) {
			plainVRRP(t, 1, func(t *testing.T, c *cluster) {
				c.protection = p
				foreign := c.segment.link("foreign", netip.MustParseAddr("10.0.0.77"))
				a := vrrp.Advert{Version: vrrp.V3, VRID: 50, Priority: 250, Interval: time.Second, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.170")}}
				speak := func() {
					for range 20 {
						_ = foreign.Send(a)
						time.Sleep(time.Second)
					}
				}
				named := func() bool {
					const want = "group db: 10.0.0.77 belongs to another cluster and also uses virtual router 50, for 10.0.0.170; the clusters mistake each other's adverts for their own, so give one of them another vrid, on all of its nodes"
					return slices.Contains(c.status("db1").Warnings, want)
				}
				c.start("db1")
				speak()
				c.want("up", c.upOn("db1"), false)
				c.want("named", named(), true)
				a.VRID = 51
				speak()
				c.want("up, when the other cluster has another VRID", c.upOn("db1"), true)
				c.want("named still", named(), false)
			})
		})
	}
}

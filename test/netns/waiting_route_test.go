package netns_test

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// As on a Neutron router, the outer interface is down until the node is master.
const outerIsDown = `
virtual_ipaddress_excluded {
  198.51.100.7/24 dev outer no_track
  2001:db8:1::7/64 dev outer no_track
}
virtual_routes {
  203.0.113.0/24 via 198.51.100.1 dev outer no_track
  2001:db8:2::/64 via 2001:db8:1::1 dev outer no_track
  198.18.0.0/15 via 198.51.100.1
}
notify_master DIR/master`

func TestUntrackedRoutesOnAnInterfaceThatIsDown(t *testing.T) {
	tier.Lab(t)
	withBothPrograms(t, func(t *testing.T, r loneRouter) {
		answers := func(to, from string) func() bool {
			return func() bool { return strings.Contains(r.output("ping", "-c1", "-W1", "-I", from, to), " 1 received") }
		}
		r.script("master", "echo >>masters")
		r.configure("", outerIsDown)
		r.start()
		r.await("the node is master", func() bool { return r.text("masters") != "" })
		if !r.keepalived {
			r.await("the status shows the routes that wait", func() bool { return strings.Contains(r.status(), "without its optional route 203.0.113.0/24") })
		}
		r.ip("a", "link", "set", "outer", "up")
		r.await("the client answers the address", answers("198.51.100.1", "198.51.100.7"))
		if r.keepalived { // it leaves the routes to the script
			return
		}
		for range 2 {
			r.await("the IPv4 route leads there", answers("203.0.113.1", "198.51.100.7"))
			r.await("the IPv6 route leads there", answers("2001:db8:2::1", "2001:db8:1::7"))
			r.await("no route waits", func() bool { return !strings.Contains(r.status(), "optional route") })
			r.ip("a", "link", "set", "outer", "down")
			r.await("they wait again", func() bool { return strings.Count(r.status(), "without its optional route") == 3 })
			r.ip("a", "link", "set", "outer", "up")
		}
		r.await("the route is back", answers("203.0.113.1", "198.51.100.7"))
		r.stop("a")
		if left := r.output("ip", "route", "show", "table", "all", "proto", "112"); left != "" || r.text("masters") != "\n" {
			t.Errorf("master %d times, and after the stop there is\n%s", len(r.text("masters")), left)
		}
	})
}

func TestAGroupThatStaysDownNeedsAHuman(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, row := range map[string]struct{ above, within, cause string }{
		"a bad check":               {"vrrp_script web {\nscript /bin/false\n}", "track_script {\nweb\n}", "/bin/false"},
		"a route that can't be set": {"", "virtual_routes {\n203.0.113.0/24 via 198.51.100.1 dev eth0\n}", "route 203.0.113.0/24"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLoneRouter(t, lab.Solevip)
			r.configure(row.above, row.within)
			r.start()
			r.await("the status has a task with the cause", func() bool {
				head, _, _ := strings.Cut(r.status(), "\n\n")
				return strings.Contains(head, row.cause) && strings.Contains(head, "1 problem needs attention")
			})
		})
	}
}

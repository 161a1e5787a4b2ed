package rehearsal

import (
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/host/thread"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestRoutesAreThoseOfTheKernel(t *testing.T) {
	tier.Lab(t)
	need.NetNamespaces(t)
	need.Programs(t, "ip")
	const network = `link add name v0 type veth peer name v1
link set v0 up
link set v1 up
address add 10.0.0.2/24 dev v0
address add fd00::2/64 dev v0 nodad
route add 10.1.0.0/16 via 10.0.0.254
route add unreachable 10.1.1.0/24
route add blackhole 10.1.2.0/24
route add prohibit 10.1.3.0/24
route add 10.2.0.0/16 via 10.0.0.254 table 100
rule add from 10.0.0.100 table 100
rule add from 10.0.0.101 prohibit
route add 10.3.0.0/16 via 10.0.0.254 table 101
rule add from 10.0.0.2 table 101
route add fd01::/64 via fd00::fe
route add blackhole fd02::/64
`
	const vip, vip6 = "10.0.0.100:5432", "[fd00::100]:5432"
	rows := []struct{ name, local, client, want string }{
		{"a neighbour", vip, "10.0.0.7", ""},
		{"behind a router", vip, "10.1.0.7", ""},
		{"no route", vip, "10.9.0.7", "no route"},
		{"unreachable", vip, "10.1.1.7", "unreachable"},
		{"blackhole", vip, "10.1.2.7", "blackhole"},
		{"prohibit", vip, "10.1.3.7", "prohibit"},
		{"a rule for the absent VIP", vip, "10.2.0.7", ""},
		{"a rule for another VIP", "10.0.0.102:5432", "10.2.0.7", "no route"},
		{"a rule against the VIP", "10.0.0.101:5432", "10.1.0.7", "prohibit"},
		{"a rule for the node's address doesn't serve the VIP", vip, "10.3.0.7", "no route"},
		{"it serves a node port", "", "10.3.0.7", ""},
		{"no route from any address", "", "10.9.0.7", "no route"},
		{"a client on the holder", "10.8.0.100:5432", "10.8.0.100", ""},
		{"IPv4 at an IPv6 socket", "[::ffff:10.0.0.100]:5432", "::ffff:10.9.0.7", "no route"},
		{"IPv6 behind a router", vip6, "fd01::7", ""},
		{"IPv6 blackhole", vip6, "fd02::7", "blackhole"},
		{"IPv6 without a route", vip6, "fd09::7", "no route"},
		{"link-local", vip6, "fe80::7%eth9", ""},
	}
	thread.Run(func() {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			t.Error(err)
			return
		}
		ip := exec.Command("ip", "-batch", "-")
		ip.Stdin = strings.NewReader(network)
		if out, err := ip.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
			return
		}
		for _, row := range rows {
			c := dbstate.Client{Addr: netip.MustParseAddr(row.client)}
			c.Local, _ = netip.ParseAddrPort(row.local)
			found := Routes([]dbstate.Client{c, c})
			if row.want == "" && len(found) > 0 ||
				row.want != "" && (len(found) != 1 || !strings.Contains(found[0].Text, row.want)) {
				t.Errorf("%s: found %+v, want %q", row.name, found, row.want)
			}
			if c.RoutedByGroup = true; Routes([]dbstate.Client{c}) != nil {
				t.Errorf("%s: the group's own route doesn't count", row.name)
			}
		}
	})
}

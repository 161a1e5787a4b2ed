package reach

import (
	"net"
	"net/netip"
	"testing"

	"github.com/solevip/solevip/test/kit/nstest"
	"github.com/solevip/solevip/vip/internal/address"
	"github.com/solevip/solevip/vip/internal/rtnl"
)

func readRoutes(t *testing.T) *Routes {
	conn := nstest.Open(t, rtnl.Dial)
	return NewRoutes(conn, nstest.Must(address.ReadNetworks(conn)))
}

func TestRoutesToClients(t *testing.T) {
	nstest.Enter(t)
	nstest.Run(t, "ip route add 10.97.0.0/24 dev wire; ip route add default via 10.99.0.2")
	routes, wire := readRoutes(t), nstest.Must(net.InterfaceByName("wire"))
	for prefix, routed := range map[string]bool{
		"10.99.0.100/24": true, "10.97.0.100/24": true, "10.98.0.100/32": true, "fd99::100/64": true,
		"10.98.0.100/24": false, "fd98::100/64": false,
	} {
		if why := nstest.Must(routes.ToClients(netip.MustParsePrefix(prefix), "is up", "wire", wire.Index)); why.IsZero() != routed {
			t.Errorf("%s: %v", prefix, why)
		}
	}
}

func TestARoundTakesAFewAddressesAndTheFailedOnesLast(t *testing.T) {
	nstest.Enter(t) // it has no gateway, so each address is done when its turn comes
	p := nstest.Open(t, Dial)
	var targets []Target
	for range pairsPerRound + 1 {
		targets = append(targets, Target{Addr: netip.MustParseAddr("10.99.0.100"), Via: "wire", Running: true, State: &Verification{}})
	}
	failed := targets[0].State
	failed.missed = enoughRounds
	p.Round(0, targets, readRoutes(t))
	if failed.Done() || !targets[pairsPerRound].State.Done() || p.Due(roundPause-1) || !p.Due(roundPause) {
		t.Errorf("the failed address: %+v; the next round is at %v", failed, p.next)
	}
	p.Round(roundPause, targets, readRoutes(t))
	if _, still := failed.Failure(); still || !failed.Done() {
		t.Errorf("after its turn: %+v", failed)
	}
}

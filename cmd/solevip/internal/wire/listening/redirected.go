package listening

import (
	"context"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/database/clientwatch"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/exposure"
)

// greetEvery is the number of checks between two connections to a VIP that has no socket.
const greetEvery = 10

// Greet connects to an address as a client would, and expects this node's server there.
type Greet func(context.Context, netip.AddrPort) dbstate.Greeting

// redirects finds the VIPs of this node at which the database answers without a socket, as behind IPVS
// or DNAT.
type redirects struct {
	greet    Greet
	tried    []netip.Addr
	answered exposure.Set
	age      int // in checks
}

// find tries only addresses that are up here, because any other would lead to the holder's server.
func (r *redirects) find(ctx context.Context, s coverage, bound exposure.Set) exposure.Set {
	var missing exposure.Set
	for _, e := range s.endpoints {
		if e.nodePort == 0 && e.port == s.port {
			missing = exposure.Union(missing, e.addresses.Without(bound))
		}
	}
	var held []netip.Addr
	if len(missing) > 0 {
		held = slices.DeleteFunc(clientwatch.InterfaceAddrs(), func(a netip.Addr) bool {
			return len(exposure.Of(a).Without(missing)) > 0
		})
	}
	if r.age++; r.age < greetEvery && slices.Equal(held, r.tried) {
		return r.answered
	}
	r.tried, r.answered, r.age = held, nil, 0
	for _, a := range held {
		if r.greet(ctx, netip.AddrPortFrom(a, s.port)).Failure == "" {
			r.answered = exposure.Union(r.answered, exposure.Of(a))
		}
	}
	return r.answered
}

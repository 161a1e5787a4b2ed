package vip

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/solevip/solevip/internal/problem"
)

// verifier finds out whether gateways have learnt where the addresses are; see [verification]. It
// never waits: each round reads the replies to the round before.
type verifier struct {
	*pinger
	next time.Duration // when a round may begin
	sent []pingPair
}

// pingPair is the two pings for one address.
type pingPair struct {
	group        *group
	of           *verification
	virtual, own pingID
}

const (
	roundPause = 1500 * time.Millisecond
	// pairsPerRound stays below the rate at which routers stop answering pings.
	pairsPerRound = 4
)

// verify does a round if one is due. It returns the groups that are worth announcing once more.
func (k *Kernel) verify(up []*group, links map[string]link) (again []string) {
	v, now := &k.verifier, k.clock()
	if now < v.next {
		return nil
	}
	replied := v.replies()
	for _, p := range v.sent {
		if p.of.note(replied[p.virtual], replied[p.own]) {
			again = append(again, p.group.name)
		}
	}
	v.next, v.sent = now+roundPause, nil
	open := unverified(up)
	for _, u := range open[:min(len(open), pairsPerRound)] {
		if !links[u.Interface].running {
			u.of.note(false, false)
			continue
		}
		name := u.group.below(u.Interface)
		gateway, index := k.links.gateway(u.IP(), name)
		if u.of.over = !gateway.IsValid(); u.of.over {
			u.of.missed = 0
			continue
		}
		u.of.why = problem.Problem{
			Code:   problem.GatewayStale,
			What:   fmt.Sprintf("%v is up on %s, but the gateway %v answers pings only from the node's own address: the network has not learnt where %[1]v is", u.IP(), name, gateway),
			Remedy: "clear the gateway's ARP or neighbour entry, and look for a filter at the switch port or in the cloud",
		}
		v.sent = append(v.sent, pingPair{u.group, u.of, v.ping(u.IP(), gateway, index), v.ping(netip.Addr{}, gateway, index)})
	}
	return again
}

// openAddress is an address whose verification isn't over.
type openAddress struct {
	Address
	group *group
	of    *verification
}

// unverified lists them. Those that are known to fail come last, and take turns.
func unverified(up []*group) (open []openAddress) {
	for _, g := range up {
		if g.verified == nil {
			g.verified = map[subject]*verification{}
		}
		for _, a := range g.allowed {
			of := g.verified[a.subject()]
			if of == nil {
				of = &verification{over: !a.Verify || a.Deaf || a.Scope != 0 || perLink(a.IP())}
				g.verified[a.subject()] = of
			}
			if !of.over {
				open = append(open, openAddress{a, g, of})
			}
		}
	}
	slices.SortStableFunc(open, func(a, b openAddress) int {
		return cmp.Compare(a.of.missed/enoughRounds, b.of.missed/enoughRounds)
	})
	return open
}

// gateway finds the default gateway in an address's network, and the index of the link to it.
func (l *links) gateway(a netip.Addr, name string) (gateway netip.Addr, index int) {
	far := unused // the route to it is only looked up
	if a.Is6() {
		far = netip.MustParseAddr("2000::")
	}
	routes, err := l.handle.RouteGetWithOptions(far.AsSlice(), &netlink.RouteGetOptions{Oif: name})
	if err != nil || len(routes) == 0 {
		return netip.Addr{}, 0
	}
	gateway, _ = netip.AddrFromSlice(routes[0].Gw)
	gateway, index = gateway.Unmap(), routes[0].LinkIndex
	if !slices.ContainsFunc(l.networks, func(n network) bool {
		return n.index == index && n.Contains(a) && (n.Contains(gateway) || perLink(gateway))
	}) {
		return netip.Addr{}, 0
	}
	return gateway, index
}

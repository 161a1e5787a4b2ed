package vip

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// IPVS takes requests at the input hook with priority 99, and rewrites replies at the forward hook
// with priority 100 (ip_vs_core.c). The guard's ordinary rules stop requests to a guarded address.
// Two more chains stop what is balanced by its mark, and the replies. They exist only when needed.
const beforeIPVS = 97

func (g *guard) balancedChains() (needed []*nftables.Chain) {
	if len(g.balanced.Marks) > 0 {
		needed = append(needed, g.balancedIn)
	}
	if len(g.balanced.NAT) > 0 {
		needed = append(needed, g.balancedOut)
	}
	return needed
}

// removeBalancedChains queues the removal of those that only an earlier configuration needed.
func (g *guard) removeBalancedChains() error {
	present, err := g.conn.ListChainsOfTableFamily(g.inet.Family)
	if err != nil {
		g.drain()
		return fmt.Errorf("list of nftables chains: %w", err)
	}
	for _, c := range []*nftables.Chain{g.balancedIn, g.balancedOut} {
		same := func(p *nftables.Chain) bool { return p.Name == c.Name && p.Table.Name == g.name }
		if slices.ContainsFunc(present, same) && !slices.Contains(g.balancedChains(), c) {
			g.queue.deleteChain(c)
		}
	}
	return nil
}

func (g *guard) addBalancedRules() {
	for _, m := range g.balanced.Marks {
		family, kind, source := g.sourceField(m.With)
		marked := []expr.Any{&expr.Meta{Key: expr.MetaKeyMARK, Register: firstRegister}, equal(binary.NativeEndian.AppendUint32(nil, m.Value))}
		// nft has no syntax to look up a constant, so a field is masked out and replaced by it.
		with := m.With.AsSlice()
		constant := &expr.Bitwise{SourceRegister: firstRegister, DestRegister: firstRegister, Len: uint32(len(with)), Mask: make([]byte, len(with)), Xor: with}
		g.rule(g.balancedIn, family, marked, closed(kind, source, constant))
	}
	for _, a := range slices.Compact(slices.SortedFunc(slices.Values(g.balanced.NAT), netip.Addr.Compare)) {
		if s := (subject{addr: a}); slices.Contains(g.guarded, s) && !slices.Contains(g.lenient, s) {
			family, kind, source := g.sourceField(a)
			g.rule(g.balancedOut, family, closed(kind, source, equal(a.AsSlice())))
		}
	}
}

// sourceField returns the match for an address's family, its sets, and the load of the source.
func (g *guard) sourceField(a netip.Addr) ([]expr.Any, sets, expr.Any) {
	if a.Is4() {
		return ip4(), g.four, load(networkHeader, ip4Source, lengthOf4)
	}
	return ip6(), g.six, load(networkHeader, ip6Source, lengthOf6)
}

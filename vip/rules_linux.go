package vip

import (
	"encoding/binary"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Hooks of the arp family (linux/netfilter_arp.h).
const (
	nfARPIn  = 0
	nfARPOut = 1
)

// Offsets in bytes: of addresses in the network header, of the target in a neighbour message (RFC 4861 §4.3, §4.4),
// and of the fields of an ARP packet for Ethernet and IPv4 (RFC 826).
const (
	ip4Source, ip4Target = 12, 16
	ip6Source, ip6Target = 8, 24
	ndTarget             = 8
	arpOperation         = 6
	arpSender, arpTarget = 14, 24
)

const (
	arpRequest           = 1
	neighbourSolicit     = 135
	neighbourAdvertise   = 136
	addressTypeLocal     = unix.RTN_LOCAL
	firstRegister        = 1
	secondRegister       = 2 // follows the first: together they are the key of an address on a link
	thirdRegister        = 3
	networkHeader        = expr.PayloadBaseNetworkHeader
	transportHeader      = expr.PayloadBaseTransportHeader
	lengthOf4, lengthOf6 = 4, 16
)

// addRules queues every rule. Each says: about a guarded address, and that address isn't live: drop.
func (g *guard) addRules() {
	four, six, arp := about(g.four), about(g.six), about(g.arpFour)

	// In, before NAT can turn the packet into one for another address. Only what would end here: traffic that is
	// routed on to the address's present holder passes, so the type of the destination has to be local.
	g.rule(g.prerouting, ip4(), four(networkHeader, ip4Target), local())
	g.rule(g.prerouting, ip6(), six(networkHeader, ip6Target), local())

	// In, whatever made it end here.
	g.rule(g.input, ip4(), four(networkHeader, ip4Target))
	g.rule(g.input, ip6(), six(networkHeader, ip6Target))

	// Out: nothing speaks as the address.
	g.rule(g.output, ip4(), four(networkHeader, ip4Source))
	g.rule(g.output, ip6(), six(networkHeader, ip6Source))

	// ARP: questions about the address go unheard, unless they are the holder's own announcement (RFC 5227 §3: sender
	// and target are the address), which must still update our neighbour table. Nothing is said in its name.
	g.rule(g.arpInput, arpRequests(), arp(networkHeader, arpTarget), notAbout(g.arpFour.guarded, networkHeader, arpSender))
	g.rule(g.arpOutput, arp(networkHeader, arpSender))

	g.addLocalRules()
	g.addDiscoveryRules()
	g.addGateRules()
	g.addAcceptRules()
	g.addBalancedRules()
	for port, addrs := range g.holds {
		g.addHoldRules(port, addrs)
	}
}

// addLocalRules queues the same for link-local addresses, which are known by their link, too. What the machine says to itself goes by
// the link lo, and passes.
func (g *guard) addLocalRules() {
	if !g.guards(g.local) {
		return
	}
	in, out := aboutOn(expr.MetaKeyIIFNAME, g.local), aboutOn(expr.MetaKeyOIFNAME, g.local)
	g.rule(g.prerouting, ip6(), in(networkHeader, ip6Target), local())
	g.rule(g.input, ip6(), in(networkHeader, ip6Target))
	g.rule(g.output, ip6(), out(networkHeader, ip6Source))
}

func (g *guard) rule(c *nftables.Chain, matches ...[]expr.Any) {
	for _, rule := range g.withPool(c.Table, slices.Concat(matches...)) {
		g.queue.addRule(c, append(rule, &expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}))
	}
}

// about matches packets whose field is a guarded address that isn't live.
func about(kind sets) func(expr.PayloadBase, uint32) []expr.Any {
	return func(base expr.PayloadBase, offset uint32) []expr.Any {
		return closed(kind, load(base, offset, kind.guarded.KeyType.Bytes))
	}
}

// aboutOn is about for addresses that are known by their link.
func aboutOn(way expr.MetaKey, kind sets) func(expr.PayloadBase, uint32) []expr.Any {
	return func(base expr.PayloadBase, offset uint32) []expr.Any {
		return closed(kind, onLinkOf(way, base, offset)...)
	}
}

// onLinkOf loads the name of the link that a packet takes, and an address behind it.
func onLinkOf(way expr.MetaKey, base expr.PayloadBase, offset uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: way, Register: firstRegister},
		&expr.Payload{DestRegister: secondRegister, Base: base, Offset: offset, Len: lengthOf6},
	}
}

// closed matches what is guarded and isn't live.
func closed(kind sets, what ...expr.Any) []expr.Any {
	return append(what,
		&expr.Lookup{SourceRegister: firstRegister, SetName: kind.guarded.Name, SetID: kind.guarded.ID},
		&expr.Lookup{SourceRegister: firstRegister, SetName: kind.live.Name, SetID: kind.live.ID, Invert: true},
	)
}

func notAbout(all *nftables.Set, base expr.PayloadBase, offset uint32) []expr.Any {
	return []expr.Any{
		load(base, offset, all.KeyType.Bytes),
		&expr.Lookup{SourceRegister: firstRegister, SetName: all.Name, SetID: all.ID, Invert: true},
	}
}

func ip4() []expr.Any { return protocol(unix.NFPROTO_IPV4) }
func ip6() []expr.Any { return protocol(unix.NFPROTO_IPV6) }

func protocol(family byte) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: firstRegister},
		equal([]byte{family}),
	}
}

func local() []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: firstRegister, ResultADDRTYPE: true, FlagDADDR: true},
		equal(binary.NativeEndian.AppendUint32(nil, addressTypeLocal)),
	}
}

func arpRequests() []expr.Any {
	return []expr.Any{
		load(networkHeader, arpOperation, 2),
		equal([]byte{0, arpRequest}),
	}
}

func load(base expr.PayloadBase, offset, length uint32) expr.Any {
	return &expr.Payload{DestRegister: firstRegister, Base: base, Offset: offset, Len: length}
}

func equal(data []byte) expr.Any {
	return &expr.Cmp{Op: expr.CmpOpEq, Register: firstRegister, Data: data}
}

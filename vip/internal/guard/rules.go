package guard

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/header"
	"github.com/solevip/solevip/vip/internal/subject"
)

// ruleWriter queues the rules for a layout. Every rule of the guard is in this file, in
// screenrules.go, queue.go or nodeport.go. nft must be able to list each one, and to load that
// listing again.
type ruleWriter struct {
	layout *layout
	batch  *batch
}

// addRules queues the rules that the plan needs. Most of them drop the packets of a subject that is
// guarded and not live.
func (w ruleWriter) addRules() {
	four, six, arp := closedField(w.layout.four), closedField(w.layout.six), closedField(w.layout.arpFour)

	for _, p := range w.layout.plan.NodePorts { // first, because they exempt resets from the rules below
		for _, a := range subject.OfNodePort(p.Port) {
			nodePortWriter{w}.addNodePortRules(p, a)
		}
	}

	// Incoming packets are dropped before NAT can change their destination. The destination must be
	// local, so that traffic which this node routes to the current holder passes.
	w.drop(w.layout.prerouting, ip4(), four(networkHeader, header.IP4Target), local())
	w.drop(w.layout.prerouting, ip6(), six(networkHeader, header.IP6Target), local())

	// Packets that end on this node for any other reason are dropped too.
	w.drop(w.layout.input, ip4(), four(networkHeader, header.IP4Target))
	w.drop(w.layout.input, ip6(), six(networkHeader, header.IP6Target))

	// No packet leaves with the address as its source.
	w.drop(w.layout.output, ip4(), four(networkHeader, header.IP4Source))
	w.drop(w.layout.output, ip6(), six(networkHeader, header.IP6Source))

	// ARP requests for the address are dropped, and no ARP packet names it as the sender. The
	// holder's announcement passes, because it must update this node's neighbour table. It has the
	// address as both sender and target (RFC 5227 section 3).
	w.drop(w.layout.arpInput, arpRequests(), arp(networkHeader, header.ARPTarget),
		fieldNotIn(w.layout.arpFour.guarded, networkHeader, header.ARPSender))
	w.drop(w.layout.arpOutput, arp(networkHeader, header.ARPSender))

	w.addLocalRules()
	w.addDiscoveryRules()
	w.addGateRules()
	w.addAcceptRules()
	w.addBalancedRules()
}

// addLocalRules queues the rules for link-local addresses, which also match the link. Packets from
// the node to itself use the link lo, and pass.
func (w ruleWriter) addLocalRules() {
	if !w.layout.guards(w.layout.local) {
		return
	}
	in, out := closedFieldOn(expr.MetaKeyIIFNAME, w.layout.local), closedFieldOn(expr.MetaKeyOIFNAME, w.layout.local)
	w.drop(w.layout.prerouting, ip6(), in(networkHeader, header.IP6Target), local())
	w.drop(w.layout.input, ip6(), in(networkHeader, header.IP6Target))
	w.drop(w.layout.output, ip6(), out(networkHeader, header.IP6Source))
}

// addDiscoveryRules queues the rules for incoming solicitations and outgoing advertisements.
func (w ruleWriter) addDiscoveryRules() {
	if !w.layout.guardsTargets {
		return
	}
	for _, direction := range []struct {
		chain *nftables.Chain
		link  expr.MetaKey
		kind  byte
	}{{w.layout.input, expr.MetaKeyIIFNAME, header.NeighbourSolicit}, {w.layout.output, expr.MetaKeyOIFNAME, header.NeighbourAdvertise}} {
		// The protocol must come last, or a newer nft would list the target as an address again.
		kind, icmp := []expr.Any{load(transportHeader, 0, 1), equal([]byte{direction.kind})}, carries(expr.CmpOpEq, unix.IPPROTO_ICMPV6)
		w.drop(direction.chain, ip6(), kind, closedField(w.layout.targets)(transportHeader, header.NDTarget), icmp)
		if w.layout.guards(w.layout.local) {
			w.drop(direction.chain, ip6(), kind, closedFieldOn(direction.link, w.layout.localTargets)(transportHeader, header.NDTarget), icmp)
		}
	}
}

// addGateRules queues the rules for the links of virtual MACs. Such a link is up on every member,
// even after the daemon has died, so nothing may pass it unless it is live. Otherwise switches
// would learn the MAC from its frames, and hosts could route through it (RFC 9568 section 6.4.2).
func (w ruleWriter) addGateRules() {
	if !w.layout.guards(w.layout.gates) {
		return
	}
	for _, direction := range []struct {
		chain *nftables.Chain
		name  expr.MetaKey
		kind  sets
	}{
		{w.layout.prerouting, expr.MetaKeyIIFNAME, w.layout.gates},
		{w.layout.output, expr.MetaKeyOIFNAME, w.layout.gates},
		{w.layout.forward, expr.MetaKeyOIFNAME, w.layout.gates},
		{w.layout.arpInput, expr.MetaKeyIIFNAME, w.layout.arpGates},
		{w.layout.arpOutput, expr.MetaKeyOIFNAME, w.layout.arpGates},
	} {
		w.drop(direction.chain, closed(direction.kind, &expr.Meta{Key: direction.name, Register: firstRegister}))
	}
}

// addAcceptRules implements Accept_Mode false (RFC 9568 section 6.1): the node accepts no packets
// for a deaf address. ARP still resolves the address, and routed traffic passes. Neighbour
// solicitations and advertisements pass too, as the RFC demands.
func (w ruleWriter) addAcceptRules() {
	if len(w.layout.plan.Deaf) == 0 {
		return
	}
	deaf := func(s *nftables.Set, key ...expr.Any) []expr.Any {
		return append(key, &expr.Lookup{SourceRegister: firstRegister, SetName: s.Name, SetID: s.ID})
	}
	w.drop(w.layout.input, ip4(), deaf(w.layout.four.deaf, load(networkHeader, header.IP4Target, lengthOf4)))
	six := [][]expr.Any{deaf(w.layout.six.deaf, load(networkHeader, header.IP6Target, lengthOf6))}
	if w.layout.guards(w.layout.local) {
		six = append(six, deaf(w.layout.local.deaf, onLinkOf(expr.MetaKeyIIFNAME, networkHeader, header.IP6Target)...))
	}
	for _, to := range six {
		w.drop(w.layout.input, ip6(), to, carries(expr.CmpOpNeq, unix.IPPROTO_ICMPV6))
		w.drop(w.layout.input, ip6(), to, carries(expr.CmpOpEq, unix.IPPROTO_ICMPV6), []expr.Any{
			load(transportHeader, 0, 1),
			&expr.Cmp{Op: expr.CmpOpNeq, Register: firstRegister, Data: []byte{header.NeighbourSolicit}},
			&expr.Cmp{Op: expr.CmpOpNeq, Register: firstRegister, Data: []byte{header.NeighbourAdvertise}},
		})
	}
}

// addBalancedRules stops the packets that IPVS balances by their mark, and the replies that it
// rewrites. The ordinary rules already stop requests to a guarded address.
func (w ruleWriter) addBalancedRules() {
	for _, m := range w.layout.plan.BalancedMarks {
		family, kind, source := w.sourceField(m.With)
		marked := []expr.Any{&expr.Meta{Key: expr.MetaKeyMARK, Register: firstRegister}, equal(binary.NativeEndian.AppendUint32(nil, m.Value))}
		w.drop(w.layout.balancedIn, family, marked, closed(kind, source, constant(m.With)))
	}
	for _, a := range slices.Compact(slices.SortedFunc(slices.Values(w.layout.plan.BalancedNAT), netip.Addr.Compare)) {
		if s := (subject.Key{Addr: a}); slices.Contains(w.layout.plan.Guarded, s) && !slices.Contains(w.layout.plan.Lenient, s) {
			family, kind, source := w.sourceField(a)
			w.drop(w.layout.balancedOut, family, closed(kind, source, equal(a.AsSlice())))
		}
	}
}

// sourceField returns the match for an address's family, that family's sets, and the expression
// that loads a packet's source.
func (w ruleWriter) sourceField(a netip.Addr) ([]expr.Any, sets, expr.Any) {
	if a.Is4() {
		return ip4(), w.layout.four, load(networkHeader, header.IP4Source, lengthOf4)
	}
	return ip6(), w.layout.six, load(networkHeader, header.IP6Source, lengthOf6)
}

// replaceNATRules queues the chains for translated connections.
//
// NAT can redirect a packet for a guarded address to a container or to another port. For a known
// connection it keeps doing so after the address has left the link. Rules that match the packet's
// own addresses miss that, so these rules match the addresses of the tracked connection.
func (w ruleWriter) replaceNATRules() {
	for _, c := range w.layout.natChains() {
		w.batch.emptyChain(c)
		for _, rule := range w.natRules() {
			w.batch.addRule(c, rule)
		}
	}
}

// natRules returns the rules of either NAT chain. The first accepts untranslated packets, which are
// the majority. Traffic that this node only routes to the current holder passes too, because its
// destination is unchanged.
func (w ruleWriter) natRules() [][]expr.Any {
	rules := [][]expr.Any{append(translated(expr.CmpOpEq, sourceTranslated|targetTranslated), &expr.Verdict{Kind: expr.VerdictAccept})}
	for _, kind := range []struct {
		sets
		target expr.CtKey
	}{{w.layout.four, unix.NFT_CT_DST_IP}, {w.layout.six, unix.NFT_CT_DST_IP6}} {
		for _, side := range []struct{ status, direction uint32 }{
			{targetTranslated, original}, // the connection was made to the address
			{sourceTranslated, reply},    // the connection has the address as its new source
		} {
			address := &expr.Ct{Register: firstRegister, Key: kind.target, Direction: side.direction}
			rule := append(translated(expr.CmpOpNeq, side.status), closed(kind.sets, address)...)
			rules = append(rules, w.withPool(w.layout.inet, append(rule,
				&expr.Lookup{SourceRegister: firstRegister, SetName: kind.lenient.Name, Invert: true},
				&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}))...)
		}
	}
	return rules
}

// addHoldRules queues a hold's rules. They apply to all addresses. At the given ones, no connection
// is exempt.
func (w ruleWriter) addHoldRules(c *nftables.Chain, port uint16, addrs []netip.Addr) {
	from, s := tcpPort(header.TCPSourcePort, port), w.layout.screen(port)
	drop := []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}}
	w.acceptEmpty(c, from)
	for _, a := range addrs {
		family, _, source := w.sourceField(a)
		w.batch.addRule(c, slices.Concat(family, []expr.Any{source, equal(a.AsSlice())}, from, drop))
	}
	for _, spared := range []remotes{s.exempt, s.login} {
		for family, set := range spared {
			w.batch.addSet(set)
			w.batch.addRule(c, slices.Concat(from, receiver(family), lookup(set), accepted()))
		}
	}
	w.batch.addRule(c, slices.Concat(from, drop))
}

// usualHeaders are the lengths of a TCP header on a connection that has lost nothing.
var usualHeaders = []uint32{header.TCPLength, header.TCPLengthWithTimestamps}

// acceptEmpty queues the rules that accept matching segments without data. Older kernels can't test
// whether a segment has data, so the usual empty segments are recognised by their length.
func (w ruleWriter) acceptEmpty(c *nftables.Chain, match []expr.Any) {
	accept := func(matches ...[]expr.Any) { w.batch.addRule(c, append(slices.Concat(matches...), accepted()...)) }
	accept(match, tcpBits(header.TCPFlags, header.SYN|header.RST, expr.CmpOpNeq, 0))
	for _, length := range usualHeaders {
		accept(ip4(), match, headerLength(length), packetLength(header.IP4Length+length))
		accept(ip6(), match, headerLength(length), packetLength(header.IP6Length+length))
	}
}

func headerLength(bytes uint32) []expr.Any {
	return tcpBits(header.TCPDataOffset, 0xf0, expr.CmpOpEq, byte(bytes/4<<4))
}

// replaceStandbyRules queues a hold that applies while a set has the port. A FIN or RST puts it there.
func (w ruleWriter) replaceStandbyRules(port uint16, addrs []netip.Addr, standby netip.AddrPort, lasts time.Duration) {
	in, out, left := *w.layout.input, *w.layout.output, w.layout.standbySet(port)
	in.Name, out.Name = left.Name+"_in", left.Name
	w.batch.addSet(left)
	w.batch.flushSet(left)
	w.batch.emptyChain(&in)
	w.batch.emptyChain(&out)
	if family, _, source := w.sourceField(standby.Addr()); standby.IsValid() {
		w.batch.addRule(&in, slices.Concat(family, []expr.Any{source, equal(standby.Addr().AsSlice())},
			tcpPort(header.TCPSourcePort, standby.Port()), tcpPort(header.TCPTargetPort, port), tcpBits(header.TCPFlags, header.FIN|header.RST, expr.CmpOpNeq, 0),
			[]expr.Any{load(transportHeader, header.TCPTargetPort, 2), &expr.Dynset{SrcRegKey: firstRegister, SetName: left.Name, Timeout: lasts}}))
		w.batch.addRule(&out, slices.Concat(carries(expr.CmpOpEq, unix.IPPROTO_TCP),
			fieldNotIn(left, transportHeader, header.TCPSourcePort), []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}}))
		w.addHoldRules(&out, port, addrs)
	}
}

// addNarrowRule queues the rule that precedes those of a narrowed hold.
func (w ruleWriter) addNarrowRule(port uint16) {
	waiting, timer := w.layout.narrowSets(port)
	w.batch.addRule(w.layout.holdChain(port), slices.Concat(
		carries(expr.CmpOpEq, unix.IPPROTO_TCP), fieldNotIn(waiting, transportHeader, header.TCPTargetPort),
		[]expr.Any{load(transportHeader, header.TCPSourcePort, 2), &expr.Lookup{SourceRegister: firstRegister, SetName: timer.Name}, &expr.Verdict{Kind: expr.VerdictAccept}},
	))
}

// addSYNRules queues the rules that stop connection attempts to a port of some addresses.
func (w ruleWriter) addSYNRules(port uint16, addrs []netip.Addr, from Senders) {
	to := tcpPort(header.TCPTargetPort, port)
	switch from {
	case RemoteSenders:
		to = append(fromNetwork(), to...)
	case LocalSenders:
		to = append(onLoopback(expr.MetaKeyIIF, expr.CmpOpEq), to...)
	}
	for _, a := range addrs {
		if subject.IsNodePort(a) {
			w.reset(w.layout.input, addressedTo(a), to, connectionAttempt())
			nodePortWriter{w}.refuseUntranslatedSYNs(a)
		} else {
			w.drop(w.layout.input, addressedTo(a), to, connectionAttempt())
		}
	}
}

// add queues a rule that consists of these parts.
func (w ruleWriter) add(c *nftables.Chain, parts ...[]expr.Any) {
	w.batch.addRule(c, slices.Concat(parts...))
}

// drop queues a rule that counts and drops the packets that satisfy all matches.
func (w ruleWriter) drop(c *nftables.Chain, matches ...[]expr.Any) {
	for _, rule := range w.withPool(c.Table, slices.Concat(matches...)) {
		w.batch.addRule(c, append(rule, &expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}))
	}
}

// reset is like drop, but answers with a TCP reset.
func (w ruleWriter) reset(c *nftables.Chain, matches ...[]expr.Any) {
	for _, rule := range w.withPool(c.Table, slices.Concat(matches...)) {
		w.batch.addRule(c, append(rule, &expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_TCP_RST}))
	}
}

// withPool adapts a rule to tables with a pool. A rule that looks at a live set becomes two: one
// for members whose timer has ended, and one for all other subjects. In that order, a packet can't
// pass both while its address is shut.
func (w ruleWriter) withPool(table *nftables.Table, rule []expr.Any) [][]expr.Any {
	in := func(register uint32, set *nftables.Set, invert bool) expr.Any {
		return &expr.Lookup{SourceRegister: register, SetName: set.Name, SetID: set.ID, Invert: invert}
	}
	for _, kind := range w.layout.all() {
		at := slices.IndexFunc(rule, func(e expr.Any) bool {
			l, is := e.(*expr.Lookup)
			return is && l.SetName == kind.live.Name && table == kind.live.Table
		})
		if at < 0 || !w.layout.pools() {
			continue
		}
		lapsed := []expr.Any{
			in(firstRegister, kind.pooled, false),
			// nft has no syntax to look up a constant, so a field is masked out.
			&expr.Meta{Key: expr.MetaKeyMARK, Register: thirdRegister},
			&expr.Bitwise{SourceRegister: thirdRegister, DestRegister: thirdRegister, Len: 4, Mask: make([]byte, 4), Xor: make([]byte, 4)},
			in(thirdRegister, kind.timer, true),
		}
		return [][]expr.Any{
			slices.Concat(rule[:at], lapsed, rule[at+1:]),
			slices.Concat(rule[:at+1], []expr.Any{in(firstRegister, kind.pooled, true)}, rule[at+1:]),
		}
	}
	return [][]expr.Any{rule}
}

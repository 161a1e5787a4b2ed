package guard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/header"
	"github.com/solevip/solevip/vip/internal/subject"
)

// NAT leads a node port to a guarded address, so that all other rules apply to its connections. But
// the kernel translates an incoming packet before the host's firewall sees it, and firewalld
// accepts whatever is translated. So only the output hook translates:
//
//  1. A client's SYN passes the firewall as it is.
//  2. The chain copysyn sends a copy of it to lo.
//  3. NAT translates the copy like a local client's SYN, and then the rest of the connection.
//
// If the kernel lets rules rewrite headers, the copy is then dropped, and the SYN itself is rewritten
// for the server. Each later segment gets the node port back while it passes the firewall. Newer
// kernels forbid that in a user namespace. There the copy reaches the server instead of the SYN, and
// the firewall must accept lo and established connections.

// nodePortLayout has the chains for node ports.
type nodePortLayout struct {
	rewrites bool // the kernel lets rules rewrite headers

	refuseIn, refuseOut             *nftables.Chain // before NAT
	refuseUnbound, refuseUnboundOut *nftables.Chain // after NAT
	redirectIn, redirectOut         *nftables.Chain
	keepSource                      *nftables.Chain
	untranslate, deliver            *nftables.Chain // before and after the firewall
	copy4, copy6                    *nftables.Chain // in tables of their own, because inet can't copy
}

// These are priorities of the chains around the host's firewall, at the input hook.
const beforeFirewall, afterFirewall = -305, 300

// synZone is the zone in which the kernel tracks an untranslated SYN. In the default zone its entry
// would clash with that of its copy.
const synZone = 0x7376

func newNodePortLayout(inet *nftables.Table) nodePortLayout {
	nat := func(name string, hook uint32) *nftables.Chain {
		c := baseChain(inet, name, hook, beforeDNAT)
		c.Type = nftables.ChainTypeNAT
		return c
	}
	copying := func(family nftables.TableFamily) *nftables.Chain {
		table := &nftables.Table{Name: inet.Name, Family: family}
		return baseChain(table, "copysyn", unix.NF_INET_LOCAL_IN, afterFirewall)
	}
	return nodePortLayout{
		refuseIn:         baseChain(inet, "refusein", unix.NF_INET_PRE_ROUTING, beforeDNAT),
		refuseOut:        baseChain(inet, "refuseout", unix.NF_INET_LOCAL_OUT, beforeDNAT),
		refuseUnbound:    baseChain(inet, "refuseunbound", unix.NF_INET_PRE_ROUTING, afterDNAT),
		refuseUnboundOut: baseChain(inet, "refuseunboundout", unix.NF_INET_LOCAL_OUT, afterDNAT),
		redirectIn:       nat("redirectin", unix.NF_INET_PRE_ROUTING),
		redirectOut:      nat("redirectout", unix.NF_INET_LOCAL_OUT),
		keepSource:       nat("keepsource", unix.NF_INET_POST_ROUTING),
		untranslate:      baseChain(inet, "untranslate", unix.NF_INET_LOCAL_IN, beforeFirewall),
		deliver:          baseChain(inet, "deliver", unix.NF_INET_LOCAL_IN, afterFirewall+1),
		copy4:            copying(nftables.TableFamilyIPv4),
		copy6:            copying(nftables.TableFamilyIPv6),
	}
}

// nodePortChains lists those in the inet table.
func (l nodePortLayout) nodePortChains() []*nftables.Chain {
	return []*nftables.Chain{
		l.refuseIn, l.refuseOut, l.refuseUnbound, l.refuseUnboundOut,
		l.redirectIn, l.redirectOut, l.keepSource, l.untranslate, l.deliver,
	}
}

// mayRewrite reports whether the kernel accepts a rule that rewrites a header. It leaves nothing behind.
func (c *conn) mayRewrite() bool {
	var b batch
	table := &nftables.Table{Name: c.table + "_trial", Family: nftables.TableFamilyINet}
	chain := baseChain(table, "trial", unix.NF_INET_LOCAL_IN, 0)
	b.addTable(table, 0)
	b.emptyChain(chain)
	b.addRule(chain, slices.Concat(tcpPort(header.TCPTargetPort, 0), setTargetPort(0)))
	b.deleteTable(table)
	return !errors.Is(c.commit(&b), unix.EPERM)
}

// Rewrites reports whether the firewall sees the node port in all segments, not only in the first.
func (g *Guard) Rewrites() bool { return g.layout.rewrites }

// HasFirewall reports whether nftables may have a chain that filters this node's packets, besides
// those of guards.
func HasFirewall() bool {
	chains, err := new(nftables.Conn).ListChains()
	isGuard := map[string]bool{}
	for _, c := range chains {
		if c.Table.Family == nftables.TableFamilyARP && strings.HasPrefix(c.Table.Name, tablePrefix) {
			isGuard[c.Table.Name] = true
		}
	}
	return err != nil || slices.ContainsFunc(chains, func(c *nftables.Chain) bool {
		return c.Type == nftables.ChainTypeFilter && !isGuard[c.Table.Name]
	})
}

// Filter takes a node port out of [Plan.Unfiltered]. Its connections, holds and screens stay. Unless
// the result is true, the port works as before. That is no error during a refusal or before a repair.
func (g *Guard) Filter(port uint16) (done bool, err error) {
	if intact, _ := g.baseline.intact(); !intact || len(g.ports.refusals) > 0 {
		return false, nil
	}
	was := g.configured.Unfiltered
	g.configured.Unfiltered = slices.DeleteFunc(slices.Clone(was), func(p uint16) bool { return p == port })
	g.layout.use(g.plan())
	var b batch
	for _, c := range g.layout.chains() {
		b.emptyChain(c)
	}
	ruleWriter{g.layout, &b}.addRules()
	if err := g.conn.commit(&b); err != nil {
		g.configured.Unfiltered = was
		g.layout.use(g.plan())
		return false, fmt.Errorf("nftables table %s: %w; %s", g.Table(), err, nodePortNeeds)
	}
	return true, g.recordBaseline()
}

const nodePortNeeds = "node_port needs CONFIG_NFT_CT, CONFIG_NFT_NAT, CONFIG_NFT_REJECT_INET, " +
	"CONFIG_NFT_DUP_IPV4, CONFIG_NFT_DUP_IPV6 and CONFIG_NF_CONNTRACK_ZONES"

// nodePortWriter queues the rules for node ports.
type nodePortWriter struct{ ruleWriter }

// addNodePortRules queues the rules of a node port, for one of its guarded addresses. While that
// address is not live, every segment gets a reset.
func (w nodePortWriter) addNodePortRules(p NodePort, a netip.Addr) {
	l := w.layout
	family, kind, source := w.sourceField(a)
	toPort := slices.Concat(family, tcpPort(header.TCPTargetPort, p.Port))
	toServer := slices.Concat(addressedTo(a), tcpPort(header.TCPTargetPort, p.Server))
	incoming, looped := slices.Concat(toPort, local()), slices.Concat(toPort, onLoopback(expr.MetaKeyOIF, expr.CmpOpEq))

	// The firewall would take a neighbour that routes to the guarded address for a client of the
	// server's port.
	w.drop(l.prerouting, addressedTo(a), fromNetwork())
	refuseWhileClosed := func(c *nftables.Chain, match []expr.Any) {
		// An outgoing connection may have the same number as its ephemeral port.
		w.add(c, match, inDirection(reply), accepted())
		w.reset(c, match, closed(kind, source, constant(a)))
		// NAT skips a segment outside the window, and the kernel's reset would end a healthy connection.
		w.drop(c, match, inState(expr.CtStateBitINVALID))
	}
	refuseWhileClosed(l.refuseIn, incoming)
	refuseWhileClosed(l.refuseOut, looped)
	w.add(l.redirectOut, looped, translateTo(a, p.Server))
	// The guard opens a moment before the address is added.
	w.reset(l.refuseUnbound, toServer, foreign(targetAddress))
	w.reset(l.refuseUnboundOut, toServer, foreign(targetAddress))
	// A reset acknowledges no commit, and no other node can send it for this one.
	w.add(l.output, family, []expr.Any{source, equal(a.AsSlice())}, tcpPort(header.TCPSourcePort, p.Server),
		tcpBits(header.TCPFlags, header.RST, expr.CmpOpNeq, 0), accepted())

	if slices.Contains(l.plan.Unfiltered, p.Port) {
		w.add(l.redirectIn, incoming, translateTo(a, p.Server))
		return
	}
	w.addCopyRule(p, a)
	// The kernel marks a copy as untracked, and choosing a zone undoes that.
	w.add(l.output, looped, inState(expr.CtStateBitUNTRACKED), setZone(0))
	// The first rule for source NAT wins. Docker's, for one, would masquerade a container's copy.
	w.add(l.keepSource, toServer, []expr.Any{source,
		&expr.NAT{Type: expr.NATTypeSourceNAT, Family: familyOf(a), RegAddrMin: firstRegister}})
	if !l.rewrites {
		w.drop(l.deliver, family, firstSegment(p.Port))
		return
	}

	w.add(l.prerouting, toPort, connectionAttempt(), fromNetwork(), local(), setZone(synZone))
	// NAT changes the source port if the client has connected from it to another address of the node.
	// Then only the copy leads to the new connection.
	w.drop(l.refuseIn, toServer, onLoopback(expr.MetaKeyIIF, expr.CmpOpEq),
		translated(expr.CmpOpNeq, targetTranslated), translated(expr.CmpOpEq, sourceTranslated), foreign(sourceAddress))

	dialled, answering := expr.CtKey(unix.NFT_CT_DST_IP), expr.CtKey(unix.NFT_CT_SRC_IP)
	if a.Is6() {
		dialled, answering = unix.NFT_CT_DST_IP6, unix.NFT_CT_SRC_IP6
	}
	setDialled := setTarget(a, &expr.Ct{Register: firstRegister, Key: dialled, Direction: original})
	setGuarded := setTarget(a, &expr.Immediate{Register: firstRegister, Data: a.AsSlice()})
	w.add(l.untranslate, toServer, translated(expr.CmpOpNeq, targetTranslated), setDialled, setTargetPort(p.Port))
	w.add(l.deliver, toPort, inDirection(original), []expr.Any{
		&expr.Ct{Register: firstRegister, Key: answering, Direction: reply}, equal(a.AsSlice()),
	}, setGuarded, setTargetPort(p.Server), accepted())
	// Only a packet's own address can be looked up. So this rule sets the guarded one, and takes it
	// back for a reset if it is missing.
	w.reset(l.deliver, family, firstSegment(p.Port), setGuarded, foreign(targetAddress), setDialled)
	w.add(l.deliver, addressedTo(a), tcpPort(header.TCPTargetPort, p.Port), setTargetPort(p.Server))
}

// addCopyRule queues the rule that sends a copy of each admitted SYN to lo.
func (w nodePortWriter) addCopyRule(p NodePort, a netip.Addr) {
	chain, to := w.layout.copy4, netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if a.Is6() {
		chain, to = w.layout.copy6, netip.IPv6Loopback()
	}
	w.add(chain, firstSegment(p.Port), []expr.Any{
		&expr.Immediate{Register: firstRegister, Data: to.AsSlice()},
		&expr.Immediate{Register: secondRegister, Data: binary.NativeEndian.AppendUint32(nil, loopback)},
		&expr.Dup{RegAddr: firstRegister, RegDev: secondRegister, IsRegDevSet: true},
	})
}

// refuseUntranslatedSYNs queues a rule that resets the SYNs that are on their way to a guarded
// address, and still have the node port.
func (w nodePortWriter) refuseUntranslatedSYNs(a netip.Addr) {
	family, _, _ := w.sourceField(a)
	w.reset(w.layout.input, family, firstSegment(subject.NodePortOf(a)), connectionAttempt())
}

// firstSegment matches a segment from the network that begins an untranslated connection to a port.
// It is a SYN, unless the kernel has forgotten a connection.
func firstSegment(port uint16) []expr.Any {
	return slices.Concat(tcpPort(header.TCPTargetPort, port), inState(expr.CtStateBitNEW),
		translated(expr.CmpOpEq, targetTranslated), fromNetwork(), local())
}

func connectionAttempt() []expr.Any {
	return tcpBits(header.TCPFlags, header.SYN|header.ACK, expr.CmpOpEq, header.SYN)
}

func inState(bit uint32) []expr.Any { return trackedBits(expr.CtKeySTATE, expr.CmpOpNeq, bit) }

func inDirection(direction byte) []expr.Any {
	return []expr.Any{&expr.Ct{Register: firstRegister, Key: expr.CtKeyDIRECTION}, equal([]byte{direction})}
}

const loopback = 1 // the index of lo in every namespace

func onLoopback(link expr.MetaKey, op expr.CmpOp) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: link, Register: firstRegister},
		&expr.Cmp{Op: op, Register: firstRegister, Data: binary.NativeEndian.AppendUint32(nil, loopback)},
	}
}

func fromNetwork() []expr.Any { return onLoopback(expr.MetaKeyIIF, expr.CmpOpNeq) }

// end selects one of a packet's addresses.
type end int

const (
	sourceAddress end = iota
	targetAddress
)

// foreign matches packets whose source or target is no address of this node.
func foreign(e end) []expr.Any {
	own := binary.NativeEndian.AppendUint32(nil, unix.RTN_LOCAL)
	return []expr.Any{
		&expr.Fib{
			Register: firstRegister, ResultADDRTYPE: true, FlagSADDR: e == sourceAddress, FlagDADDR: e == targetAddress,
		},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: firstRegister, Data: own},
	}
}

func familyOf(a netip.Addr) uint32 {
	if a.Is4() {
		return unix.NFPROTO_IPV4
	}
	return unix.NFPROTO_IPV6
}

func translateTo(a netip.Addr, port uint16) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: firstRegister, Data: a.AsSlice()},
		&expr.Immediate{Register: secondRegister, Data: binary.BigEndian.AppendUint16(nil, port)},
		&expr.NAT{
			Type: expr.NATTypeDestNAT, Family: familyOf(a),
			RegAddrMin: firstRegister, RegProtoMin: secondRegister, Specified: true,
		},
	}
}

func setZone(zone uint16) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: firstRegister, Data: binary.NativeEndian.AppendUint16(nil, zone)},
		&expr.Ct{Register: firstRegister, SourceRegister: true, Key: expr.CtKeyZONE},
	}
}

// setTarget rewrites the target address of a packet in the family of like, and its checksums.
func setTarget(like netip.Addr, value expr.Any) []expr.Any {
	write := &expr.Payload{
		OperationType: expr.PayloadWrite, SourceRegister: firstRegister, Base: networkHeader,
		Offset: header.IP6Target, Len: lengthOf6, CsumFlags: unix.NFT_PAYLOAD_L4CSUM_PSEUDOHDR,
	}
	if like.Is4() {
		write.Offset, write.Len = header.IP4Target, lengthOf4
		write.CsumType, write.CsumOffset = expr.CsumTypeInet, header.IP4Checksum
	}
	return []expr.Any{value, write}
}

func setTargetPort(port uint16) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: firstRegister, Data: binary.BigEndian.AppendUint16(nil, port)},
		&expr.Payload{
			OperationType: expr.PayloadWrite, SourceRegister: firstRegister, Base: transportHeader,
			Offset: header.TCPTargetPort, Len: 2, CsumType: expr.CsumTypeInet, CsumOffset: header.TCPChecksum,
		},
	}
}

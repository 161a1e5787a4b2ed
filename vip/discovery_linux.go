package vip

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// A message of neighbour discovery is known by its target address (RFC 4861 sections 4.3, 4.4).
// nft before 1.0.9 has no name for that field. It lists it as a number, and refuses to load a rule
// that looks a number up in a set of addresses. A saved ruleset would then not load at all. So the
// targets have sets of their own, with numbers as keys. They exist where IPv6 is guarded.

// The keys of these sets.
var (
	anyTarget = func() nftables.SetDatatype {
		t := nftables.TypeInteger
		t.Bytes = lengthOf6
		return t
	}()
	targetOnLink = nftables.MustConcatSetType(nftables.TypeIFName, anyTarget)
)

// addDiscoveryRules queues the rules for solicitations that come in and advertisements that leave.
func (g *guard) addDiscoveryRules() {
	if !g.guardsTargets {
		return
	}
	for _, way := range []struct {
		chain *nftables.Chain
		link  expr.MetaKey
		kind  byte
	}{{g.input, expr.MetaKeyIIFNAME, neighbourSolicit}, {g.output, expr.MetaKeyOIFNAME, neighbourAdvertise}} {
		// The protocol comes last. After it, newer nft would list the field as an address again.
		kind, icmp := []expr.Any{load(transportHeader, 0, 1), equal([]byte{way.kind})}, carries(expr.CmpOpEq, unix.IPPROTO_ICMPV6)
		g.rule(way.chain, ip6(), kind, about(g.targets)(transportHeader, ndTarget), icmp)
		if g.guards(g.local) {
			g.rule(way.chain, ip6(), kind, aboutOn(way.link, g.localTargets)(transportHeader, ndTarget), icmp)
		}
	}
}

// Constants of nft (include/datatype.h, expression.h). It stores them with sets, so they are stable.
const (
	hostOrderKey, bigEndianKey                    = 1, 2
	payloadExpression, metaExpression, concatList = 7, 9, 13
	rawTransportHeader                            = 3
)

// typeOf is the note from which nft lists a set of targets as "typeof @th,64,128". It can't load
// a set of numbers without one. Other keys need none.
func typeOf(key nftables.SetDatatype) []byte {
	numbered := func(values ...uint32) (b []byte) {
		for i, v := range values {
			b = userdata.Append(b, userdata.Type(i), binary.NativeEndian.AppendUint32(nil, v))
		}
		return b
	}
	expression := func(kind uint32, fields []byte) []byte { return userdata.Append(numbered(kind), 1, fields) }
	note := expression(payloadExpression, numbered(0, 0, rawTransportHeader, 8*ndTarget, 8*lengthOf6))
	switch key {
	case anyTarget:
	case targetOnLink:
		link := expression(metaExpression, numbered(unix.NFT_META_IIFNAME))
		note = expression(concatList, userdata.Append(userdata.Append(nil, 0, link), 1, note))
	default:
		return nil
	}
	return userdata.Append(numbered(bigEndianKey), userdata.NFTNL_UDATA_SET_KEY_TYPEOF, note)
}

// addMissingTargets lets neighbour discovery pass for the addresses that an older release left
// live. That release has no sets of targets, and an upgrade must not interrupt an address.
// A target lives no longer than its address, except for the shortest life that an element can have.
func (g *guard) addMissingTargets() error {
	if !g.guardsTargets {
		return nil
	}
	before := g.clock()
	missing := map[subject]time.Duration{} // the time that the address had left
	for _, pair := range [][2]sets{{g.six, g.targets}, {g.local, g.localTargets}} {
		if err := g.elements(pair[0].live, func(s subject, left time.Duration) { missing[s] = left }); err != nil {
			return err
		}
		if err := g.elements(pair[1].live, func(s subject, _ time.Duration) { delete(missing, s) }); err != nil {
			return err
		}
	}
	if len(missing) == 0 {
		return nil
	}
	for try := range armTries { // a busy machine needs more slack
		spent := g.clock() - before + (jitter+time.Duration(len(missing))*armingTakes)<<try
		parts := map[*nftables.Set][]entry{}
		for s, left := range missing {
			set := g.of(s)[1].live
			parts[set] = append(parts[set], entry{subject: s, life: max(left-spent, shortest).Truncate(time.Millisecond)})
		}
		var batch []netlink.Message
		for set, entries := range parts {
			batch = append(batch, rearming(set, entries)...)
		}
		if err := g.change(batch); err != nil || g.clock()-before <= spent {
			return err
		}
	}
	return g.shut(slices.Collect(maps.Keys(missing))) // the kernel took too long
}

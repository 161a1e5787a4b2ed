package vip

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// NAT gives a packet that is for a guarded address another destination: a container, or another
// port of this machine. For a connection that it knows it goes on doing so when the address is on
// no link any more. Rules about the packet's own addresses see nothing of that, so the rules here
// go by what the connection was before it was translated.
//
// A rule that asks about connections has the kernel track all of them. Machines without NAT must
// not pay for that, so these rules are made when something is tracked already. Every NAT rule
// causes that.

const (
	// afterNAT is behind the last hook that translates (NF_IP_PRI_NAT_SRC is 100).
	afterNAT = 310
	// judgePause is how long it takes until rules that the kernel refused are tried again.
	judgePause = time.Minute
)

// Bits of a tracked connection's status, and its directions (linux/netfilter/nf_conntrack_common.h,
// nf_conntrack_tuple_common.h).
const (
	sourceTranslated = 1 << 4
	targetTranslated = 1 << 5

	original = 0
	reply    = 1
)

// judge makes the rules about translated connections once there are tracked ones, and whenever the
// tables were installed anew. A kernel that refuses them has the rest of the guard.
func (k *Kernel) judge() error {
	now := k.clock()
	if now < k.judgeAt || !k.guard.judges && !k.sockets.tracking.busy() {
		return nil
	}
	if err := k.guard.judge(); err != nil {
		k.judgeAt = now + judgePause
		k.log.Warn("connections that NAT rules translate are not guarded: if this daemon dies, containers may go on answering for the addresses",
			"error", err, "needs", "CONFIG_NFT_CT")
	}
	return k.guard.settle()
}

// judge replaces the rules in one transaction, so that no packet slips through in between.
func (g *guard) judge() error {
	g.judges = false
	for _, c := range g.judging() {
		g.conn.AddChain(c)
	}
	if err := g.committed(g.conn.Flush()); err != nil {
		return fmt.Errorf("nftables table %s: %w", g.name, err)
	}
	var batch []netlink.Message
	for _, c := range g.judging() {
		family := byte(c.Table.Family)
		batch = append(batch, message(nftType(unix.NFT_MSG_DELRULE), netlink.Acknowledge, family, 0, nameOfChain(c)))
		for _, rule := range g.judgements() {
			words, err := inWords(rule)
			if err != nil {
				return err
			}
			body := attribute(nameOfChain(c), unix.NFTA_RULE_EXPRESSIONS|unix.NLA_F_NESTED, func(b []byte) []byte { return append(b, words...) })
			batch = append(batch, message(nftType(unix.NFT_MSG_NEWRULE), netlink.Acknowledge|netlink.Create|netlink.Append, family, 0, body))
		}
	}
	if err := g.committed(g.transact(batch)); err != nil {
		return fmt.Errorf("nftables table %s: %w", g.name, err)
	}
	g.judges = true
	return nil
}

// judging lists the chains of these rules: one for what ends on this machine, and one for all that
// leaves it, be it forwarded or its own.
func (g *guard) judging() []*nftables.Chain {
	return []*nftables.Chain{g.translatedIn, g.translatedOut}
}

// judgements are the rules of either chain. The first lets through what nobody translated, which is
// most. What this machine only routes to the present holder passes as well, because its target
// stays the same.
func (g *guard) judgements() [][]expr.Any {
	rules := [][]expr.Any{append(translated(expr.CmpOpEq, sourceTranslated|targetTranslated), &expr.Verdict{Kind: expr.VerdictAccept})}
	for _, kind := range []struct {
		sets
		target expr.CtKey
	}{{g.four, unix.NFT_CT_DST_IP}, {g.six, unix.NFT_CT_DST_IP6}} {
		for _, way := range []struct{ status, direction uint32 }{
			{targetTranslated, original}, // it was sent to the address
			{sourceTranslated, reply},    // it speaks as the address, where it is answered
		} {
			address := &expr.Ct{Register: firstRegister, Key: kind.target, Direction: way.direction}
			rule := append(translated(expr.CmpOpNeq, way.status), closed(kind.sets, address)...)
			rules = append(rules, g.withPool(g.inet, append(rule,
				&expr.Lookup{SourceRegister: firstRegister, SetName: kind.lenient.Name, Invert: true},
				&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}))...)
		}
	}
	return rules
}

// translated compares some bits of a connection's status with none.
func translated(op expr.CmpOp, bits uint32) []expr.Any {
	return []expr.Any{
		&expr.Ct{Register: firstRegister, Key: expr.CtKeySTATUS},
		&expr.Bitwise{
			SourceRegister: firstRegister, DestRegister: firstRegister, Len: 4,
			Mask: binary.NativeEndian.AppendUint32(nil, bits), Xor: make([]byte, 4),
		},
		&expr.Cmp{Op: op, Register: firstRegister, Data: make([]byte, 4)},
	}
}

// inWords is a rule as the kernel reads it.
func inWords(rule []expr.Any) (words []byte, err error) {
	for _, e := range rule {
		var word []byte
		if ct, is := e.(*expr.Ct); is && ct.Key != expr.CtKeySTATUS {
			word = addressOf(ct)
		} else if word, err = expr.Marshal(unix.NFPROTO_INET, e); err != nil {
			return nil, err
		}
		words = attribute(words, unix.NFTA_LIST_ELEM|unix.NLA_F_NESTED, func(b []byte) []byte { return append(b, word...) })
	}
	return words, nil
}

// addressOf words what loads an address of a connection. The nftables library leaves out the
// direction.
func addressOf(ct *expr.Ct) []byte {
	number := func(n uint32) func([]byte) []byte {
		return func(b []byte) []byte { return binary.BigEndian.AppendUint32(b, n) }
	}
	b := attribute(nil, unix.NFTA_EXPR_NAME, func(b []byte) []byte { return append(b, "ct\x00"...) })
	return attribute(b, unix.NFTA_EXPR_DATA|unix.NLA_F_NESTED, func(b []byte) []byte {
		b = attribute(b, unix.NFTA_CT_KEY, number(uint32(ct.Key)))
		b = attribute(b, unix.NFTA_CT_DREG, number(ct.Register))
		return attribute(b, unix.NFTA_CT_DIRECTION, func(b []byte) []byte { return append(b, byte(ct.Direction)) })
	})
}

// nameOfChain says which chain it is about.
func nameOfChain(c *nftables.Chain) []byte {
	b := attribute(nil, unix.NFTA_RULE_TABLE, func(b []byte) []byte { return append(append(b, c.Table.Name...), 0) })
	return attribute(b, unix.NFTA_RULE_CHAIN, func(b []byte) []byte { return append(append(b, c.Name...), 0) })
}

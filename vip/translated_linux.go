package vip

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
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
		g.queue.emptyChain(c)
		for _, rule := range g.judgements() {
			g.queue.addRule(c, rule)
		}
	}
	if err := g.commit(); err != nil {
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

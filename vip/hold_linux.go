package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// A hold drops the data that one TCP port sends from a group's addresses. TCP keeps that data in
// the socket, and sends it when the hold ends. Segments without data pass, so clients stay
// connected and learn of a reset.
//
// Each hold is a chain that exists only while it lasts: at other times packets pay nothing. The
// chain has no time-out, and a successor adopts it.

const holdPrefix = "hold_" // and the port, which stays when a group is renamed

// Hold holds back what a group's port sends to the clients of its addresses, until Release or
// Discard. Neither Unbind nor Close ends a hold.
func (k *Kernel) Hold(group string) error {
	return k.withPort(group, func(port uint16) error { return k.guard.hold(port, k.groups[group].ips()) })
}

// Holds reports whether a group's answers are held back.
func (k *Kernel) Holds(group string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, held := k.guard.holds[k.ports[group]]
	return held
}

// Release ends a hold. The clients get what was held back.
func (k *Kernel) Release(group string) error {
	return k.withPort(group, func(port uint16) error {
		addrs, held := k.guard.holds[port]
		if !held {
			return nil
		}
		if err := k.guard.unhold(port); err != nil {
			return err
		}
		if err := k.tickle(addrs, port); err != nil {
			k.log.Warn("released answers wait for TCP's next attempt, which may take as long as the hold did", "group", group, "error", err)
		}
		return nil
	})
}

// Discard destroys the connections whose answers are held back, and then ends the hold. If one
// can't be destroyed, the hold stays.
func (k *Kernel) Discard(group string) error { return k.withPort(group, k.discard) }

func (k *Kernel) withPort(group string, do func(port uint16) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	port, known := k.ports[group]
	if !known || k.groups[group] == nil {
		return &GroupError{group, errors.New("it has no port whose answers may be held back")}
	}
	return do(port)
}

func (k *Kernel) discard(port uint16) error {
	addrs, held := k.guard.holds[port]
	if !held {
		return nil
	}
	if err := k.sockets.destroyAt(addrs, port); err != nil {
		return err
	}
	return k.guard.unhold(port)
}

func (g *group) ips() (all []netip.Addr) {
	for _, a := range g.addrs {
		all = append(all, a.IP())
	}
	return all
}

// inheritHolds keeps the holds of an earlier life. Until Sweep they cover all addresses of both
// lives, because the configuration may have changed.
func (k *Kernel) inheritHolds() error {
	ports, err := k.guard.heldPorts()
	for _, port := range ports {
		var addrs []netip.Addr
		for _, s := range slices.AppendSeq(slices.Clone(k.former), maps.Keys(k.owner)) {
			addrs = append(addrs, s.addr)
		}
		k.guard.holds[port] = addrs
	}
	return err
}

// sweepHolds narrows each inherited hold to its group if that was adopted, and discards the others.
func (k *Kernel) sweepHolds() error {
	now := k.clock()
	var errs []error
	for port, addrs := range maps.Clone(k.guard.holds) {
		i := slices.IndexFunc(k.inOrder, func(g *group) bool { return k.ports[g.name] == port && g.may(now) })
		if i < 0 {
			errs = append(errs, k.discard(port))
			continue
		}
		kept := k.inOrder[i].ips()
		err := k.sockets.destroyAt(slices.DeleteFunc(slices.Clone(addrs), func(a netip.Addr) bool { return slices.Contains(kept, a) }), port)
		if err == nil {
			err = k.guard.hold(port, kept)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// discardHolds ends all holds before the tables are removed.
func (k *Kernel) discardHolds() error {
	var errs []error
	for port := range k.guard.holds {
		errs = append(errs, k.discard(port))
	}
	return errors.Join(errs...)
}

func (g *guard) holdChain(port uint16) *nftables.Chain {
	c := *g.output
	c.Name = holdPrefix + strconv.Itoa(int(port))
	return &c
}

func (g *guard) holdChains() (all []*nftables.Chain) {
	for port := range g.holds {
		all = append(all, g.holdChain(port))
	}
	return all
}

// hold makes a hold's chain, or replaces its rules, in one transaction.
func (g *guard) hold(port uint16, addrs []netip.Addr) error {
	c := g.holdChain(port)
	g.queue.emptyChain(c)
	g.addHoldRules(port, addrs)
	if err := g.commit(); err != nil {
		return fmt.Errorf("nftables chain %s %s: %w", g.name, c.Name, err)
	}
	g.holds[port] = addrs
	handles, err := g.handles()
	if err == nil && g.settled { // only this chain: a change to another one must still be found
		g.rules[chainKey(c)] = handles[chainKey(c)]
	}
	return err
}

// unhold deletes a hold's chain. One that is gone already is no error.
func (g *guard) unhold(port uint16) error {
	c := g.holdChain(port)
	g.queue.deleteChain(c)
	if err := g.commit(); err != nil && !errors.Is(err, errLapsed) {
		return fmt.Errorf("nftables chain %s %s: %w", g.name, c.Name, err)
	}
	delete(g.holds, port)
	delete(g.rules, chainKey(c))
	return nil
}

// heldPorts lists the holds that the kernel has.
func (g *guard) heldPorts() (ports []uint16, err error) {
	chains, err := g.conn.ListChainsOfTableFamily(g.inet.Family)
	if err != nil {
		g.drain()
		return nil, fmt.Errorf("list of nftables chains: %w", err)
	}
	for _, c := range chains {
		number, is := strings.CutPrefix(c.Name, holdPrefix)
		if port, err := strconv.ParseUint(number, 10, 16); is && err == nil && c.Table.Name == g.name {
			ports = append(ports, uint16(port))
		}
	}
	return ports, nil
}

// removeStaleHolds queues the removal of holds that have ended, and came back with a saved ruleset.
func (g *guard) removeStaleHolds() error {
	ports, err := g.heldPorts()
	for _, port := range ports {
		if _, held := g.holds[port]; !held {
			g.queue.deleteChain(g.holdChain(port))
		}
	}
	return err
}

// The TCP header (RFC 9293 section 3.1) and the IP headers before it, in bytes.
const (
	tcpSourcePort, tcpTargetPort, tcpDataOffset, tcpFlags = 0, 2, 12, 13
	tcpSYN, tcpRST, tcpACK                                = 0x02, 0x04, 0x10

	tcpHeader, tcpHeaderWithTimestamps = 20, 32
	ip4Header, ip6Header               = 20, 40
)

// addHoldRules queues a hold's rules. Older kernels can't ask whether a segment has data, so the
// usual empty ones are recognised by their length, and all others are dropped.
func (g *guard) addHoldRules(port uint16, addrs []netip.Addr) {
	from := append(carries(expr.CmpOpEq, unix.IPPROTO_TCP), load(transportHeader, tcpSourcePort, 2), equal(binary.BigEndian.AppendUint16(nil, port)))
	add := func(verdict expr.VerdictKind, matches ...[]expr.Any) {
		rule := append(slices.Concat(matches...), &expr.Counter{}, &expr.Verdict{Kind: verdict})
		g.queue.addRule(g.holdChain(port), rule)
	}
	add(expr.VerdictAccept, from, tcpBits(tcpFlags, tcpSYN|tcpRST, expr.CmpOpNeq, 0))
	for _, header := range []uint32{tcpHeader, tcpHeaderWithTimestamps} {
		offset := tcpBits(tcpDataOffset, 0xf0, expr.CmpOpEq, byte(header/4<<4))
		add(expr.VerdictAccept, ip4(), from, offset, packetLength(ip4Header+header))
		add(expr.VerdictAccept, ip6(), from, offset, packetLength(ip6Header+header))
	}
	for _, a := range addrs {
		family, _, source := g.sourceField(a)
		add(expr.VerdictDrop, family, []expr.Any{source, equal(a.AsSlice())}, from)
	}
}

// tcpBits compares some bits of one byte of the TCP header.
func tcpBits(offset uint32, mask byte, op expr.CmpOp, value byte) []expr.Any {
	return []expr.Any{
		load(transportHeader, offset, 1),
		&expr.Bitwise{SourceRegister: firstRegister, DestRegister: firstRegister, Len: 1, Mask: []byte{mask}, Xor: []byte{0}},
		&expr.Cmp{Op: op, Register: firstRegister, Data: []byte{value}},
	}
}

func packetLength(bytes uint32) []expr.Any {
	return []expr.Any{&expr.Meta{Key: expr.MetaKeyLEN, Register: firstRegister}, equal(binary.NativeEndian.AppendUint32(nil, bytes))}
}

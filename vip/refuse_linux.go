package vip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/sockdiag"
	"github.com/solevip/solevip/vip/internal/unreachable"
)

const (
	// refuseTime is how long connection attempts are answered. They go to the next holder as soon as
	// that has announced the addresses.
	refuseTime = 5 * time.Second
	// handshakeTime is how long a connection that is half open gets to become one that can be reset.
	handshakeTime = 10 * time.Millisecond
)

// Refuse resets the connections to a port of a group, and has new ones fail at once. Unbind must follow.
// Behind a closed guard no reset leaves, so clients would wait for TCP's timers, or for ever.
// Call it in the network namespace that the kernel was opened in.
func (k *Kernel) Refuse(group string, port uint16) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	g := k.groups[group]
	if g == nil || k.clock() >= g.open {
		return nil
	}
	var addrs []netip.Addr
	for _, a := range g.allowed {
		addrs = append(addrs, a.IP())
	}
	g.endRefusal()
	ctx, cancel := context.WithTimeout(context.Background(), refuseTime)
	g.refusal = cancel
	unanswered := unreachable.Start(ctx, &k.endings, addrs, port)
	return errors.Join(unanswered, k.guard.dropSYNs(group, addrs, port), k.sockets.reset(addrs, port))
}

// endRefusal stops answering connection attempts.
func (g *group) endRefusal() {
	if g.refusal != nil {
		g.refusal()
		g.refusal = nil
	}
}

// reset destroys the connections at a port at which no new one begins.
func (s *sockets) reset(addrs []netip.Addr, port uint16) error {
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		all, err := s.at(addrs, port)
		if err != nil {
			return err
		}
		if time.Since(began) > handshakeTime || !slices.ContainsFunc(all, func(c sockdiag.Socket) bool { return c.HalfOpen }) {
			_, err = s.conn.Destroy(all)
			return err
		}
	}
}

// dropSYNs lets no connection to a port begin. Its rules are in a chain that each start of the
// daemon writes anew, so they don't outlast a crash.
func (g *guard) dropSYNs(group string, addrs []netip.Addr, port uint16) error {
	if intact, err := g.intact(); !intact {
		return err // the repair is the next renewal's
	}
	to := append(carries(expr.CmpOpEq, unix.IPPROTO_TCP), load(transportHeader, tcpTargetPort, 2), equal(binary.BigEndian.AppendUint16(nil, port)))
	for _, a := range addrs {
		family, target := ip4(), load(networkHeader, ip4Target, lengthOf4)
		if a.Is6() {
			family, target = ip6(), load(networkHeader, ip6Target, lengthOf6)
		}
		g.rule(g.input, family, []expr.Any{target, equal(a.AsSlice())}, to, tcpBits(tcpFlags, tcpSYN|tcpACK, expr.CmpOpEq, tcpSYN))
	}
	if err := g.commit(); err != nil {
		return fmt.Errorf("nftables chain %s %s: %w", g.name, g.input.Name, err)
	}
	handles, err := g.handles()
	if key := chainKey(g.input); len(handles[key]) == len(g.rules[key])+len(addrs) { // otherwise the guard counts as altered
		added := handles[key][len(g.rules[key]):]
		g.refusals[group], g.rules[key] = append(g.refusals[group], added...), append(g.rules[key], added...)
	}
	return err
}

// passSYNs takes dropSYNs back. If that fails, the next Bind installs the guard anew.
func (g *guard) passSYNs(group string) {
	handles, key := g.refusals[group], chainKey(g.input)
	if len(handles) == 0 {
		return
	}
	delete(g.refusals, group)
	for _, handle := range handles {
		g.queue.deleteRule(g.input, handle)
	}
	g.rules[key] = slices.DeleteFunc(g.rules[key], func(handle uint64) bool { return slices.Contains(handles, handle) })
	if g.commit() != nil {
		g.settled = false
	}
}

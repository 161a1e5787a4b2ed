package guard

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/subject"
)

// Ports manages the temporary rules for single TCP ports: holds, screens, refusals and queues.
//
// A hold drops the data that a port sends from any address. TCP keeps that data in the socket,
// and sends it when the hold ends. Segments without data pass, so clients stay connected and learn
// of a reset. Each hold is a chain that exists only while the hold lasts, so packets pay nothing at
// other times. The chain has no timeout, and the next process adopts it.
//
// A screen names the connections that a hold spares, and stops requests until the daemon lets them
// pass (screen.go). It outlasts an installation, but stops nothing unless it is renewed.
//
// A refusal drops connection attempts. Its rules are in a chain that each installation rewrites, so
// the next process removes them. It also removes a queue, which copies the attempts to the daemon
// (queue.go).
type Ports struct {
	conn     *conn
	layout   *layout
	baseline *baseline

	holds    map[uint16][]netip.Addr   // the addresses of each held port that spare nobody
	narrowed map[uint16][]uint16       // the clients' ports of each narrowed hold
	refusals map[string][]uint64       // the handles of each refusal's rules
	standbys map[uint16]netip.AddrPort // see WatchStandby

	screens   map[uint16]screened
	unwatched map[uint16]bool // logins are exempt, and no rule stops their requests
}

// Queues returns the part that queues connection attempts.
func (p *Ports) Queues() Queues { return Queues{p} }

// Held returns the addresses of a port's hold, if it has one.
func (p *Ports) Held(port uint16) (addrs []netip.Addr, held bool) {
	addrs, held = p.holds[port]
	return slices.Clone(addrs), held
}

// AllHeld lists the ports that have a hold.
func (p *Ports) AllHeld() []uint16 { return slices.Sorted(maps.Keys(p.holds)) }

// Hold starts a hold of all clients, or replaces a hold, in one transaction.
func (p *Ports) Hold(port uint16, addrs []netip.Addr) error {
	var b batch
	c := p.layout.holdChain(port)
	delete(p.narrowed, port)
	b.emptyChain(c)
	ruleWriter{p.layout, &b}.addHoldRules(c, port, addrs)
	if err := p.commit(c, &b); err != nil {
		return err
	}
	p.holds[port] = addrs
	return p.baseline.recordChain(c)
}

// Narrow starts or replaces a hold, for only the clients with these ports.
// After the timeout the kernel holds all clients again, even if this process has died.
func (p *Ports) Narrow(port uint16, addrs []netip.Addr, clients []uint16, timeout time.Duration) error {
	var b batch
	c := p.layout.holdChain(port)
	waiting, timer := p.layout.narrowSets(port)
	before, narrowed := p.narrowed[port]
	if !narrowed {
		b.addSet(waiting)
		b.addSet(timer)
		b.flushSet(waiting)
		b.emptyChain(c)
		ruleWriter{p.layout, &b}.addNarrowRule(port)
		ruleWriter{p.layout, &b}.addHoldRules(c, port, addrs)
	}
	// A port that stays is never deleted and added again: a packet could miss it in between.
	gone := slices.DeleteFunc(slices.Clone(before), func(c uint16) bool { return slices.Contains(clients, c) })
	b.alterPorts(unix.NFT_MSG_DELSETELEM, waiting, gone, 0)
	b.alterPorts(unix.NFT_MSG_NEWSETELEM, waiting, clients, 0)
	b.flushSet(timer)
	b.alterPorts(unix.NFT_MSG_NEWSETELEM, timer, []uint16{port}, timeout)
	if err := p.commit(c, &b); err != nil {
		return err
	}
	p.holds[port], p.narrowed[port] = addrs, slices.Clone(clients)
	if narrowed {
		return nil
	}
	return p.baseline.recordChain(c)
}

// Release ends a hold. A chain that is already gone is no error.
func (p *Ports) Release(port uint16) error {
	var b batch
	c := p.layout.holdChain(port)
	b.deleteChain(c)
	if err := p.commit(c, &b); err != nil && !errors.Is(err, ErrGone) {
		return err
	}
	delete(p.holds, port)
	delete(p.narrowed, port)
	p.baseline.forgetChain(c)
	return nil
}

// WatchStandby makes the kernel hold a port for a time, once the standby closes its connection to it.
// Another connection, or none, ends that hold. An installation ends the watch, so repeat the call.
func (p *Ports) WatchStandby(port uint16, addrs []netip.Addr, standby netip.AddrPort, lasts time.Duration) (changed bool, err error) {
	if p.standbys[port] == standby {
		return false, nil
	}
	var b batch
	ruleWriter{p.layout, &b}.replaceStandbyRules(port, addrs, standby, lasts)
	if err = p.conn.commit(&b); err == nil {
		p.standbys[port] = standby
	}
	return true, err
}

// StandbyLeft reports whether a watch has started a hold. The next process adopts it as an ordinary hold.
func (p *Ports) StandbyLeft(port uint16) (left bool) {
	err := p.conn.readOnce(p.layout.standbySet(port), func(subject.Key, time.Duration) { left = true })
	return left || err != nil && !errors.Is(err, unix.ENOENT)
}

// Senders says whose connection attempts a refusal drops.
type Senders int

// Local senders are this node's own programs.
const (
	AllSenders Senders = iota
	RemoteSenders
	LocalSenders
)

// DropSYNs starts a refusal. PassSYNs with the same name ends it.
func (p *Ports) DropSYNs(name string, addrs []netip.Addr, port uint16, from Senders) error {
	if intact, err := p.baseline.intact(); !intact {
		return err // the next renewal repairs the tables
	}
	var b batch
	ruleWriter{p.layout, &b}.addSYNRules(port, addrs, from)
	if err := p.commit(p.layout.input, &b); err != nil {
		return err
	}
	added, err := p.baseline.recordAppended(p.layout.input, len(b.messages))
	p.refusals[name] = append(p.refusals[name], added...)
	return err
}

// PassSYNs ends a refusal, if there is one. If that fails, the next [Guard.Check] reports the
// tables as altered.
func (p *Ports) PassSYNs(name string) {
	handles := p.refusals[name]
	if len(handles) == 0 {
		return
	}
	delete(p.refusals, name)
	var b batch
	for _, handle := range handles {
		b.deleteRule(p.layout.input, handle)
	}
	p.baseline.forgetRules(p.layout.input, handles)
	if p.conn.commit(&b) != nil {
		p.baseline.invalidate()
	}
}

func (p *Ports) forgetTemporary() { clear(p.refusals); clear(p.standbys); clear(p.screens) }

func (p *Ports) commit(c *nftables.Chain, b *batch) error {
	if err := p.conn.commit(b); err != nil {
		return fmt.Errorf("nftables chain %s %s: %w", c.Table.Name, c.Name, err)
	}
	return nil
}

// adoptHolds keeps the holds of an earlier process. The configuration may have changed, so each one
// covers all guarded addresses until the caller narrows or ends it.
func (p *Ports) adoptHolds(guarded []subject.Key) error {
	var addrs []netip.Addr
	for _, s := range guarded {
		if s.Addr.IsValid() {
			addrs = append(addrs, s.Addr)
		}
	}
	chains, err := p.conn.inetChains()
	for _, name := range chains {
		number, is := strings.CutPrefix(name, holdPrefix)
		if port, err := strconv.ParseUint(strings.TrimPrefix(number, standbyPrefix), 10, 16); err == nil && (is || p.StandbyLeft(uint16(port))) {
			p.holds[uint16(port)] = addrs
		}
	}
	return err
}

// removeStaleHolds queues the removal of all watches and queues, and of ended holds that came back
// with a saved ruleset.
func (p *Ports) removeStaleHolds(b *batch) error {
	chains, err := p.conn.inetChains()
	for _, name := range chains {
		held := slices.ContainsFunc(p.holdChains(), func(c *nftables.Chain) bool { return c.Name == name })
		temporary := strings.HasPrefix(name, standbyPrefix) || strings.HasPrefix(name, queuePrefix)
		if temporary || strings.HasPrefix(name, holdPrefix) && !held {
			b.deleteChain(&nftables.Chain{Table: p.layout.inet, Name: name})
		}
	}
	return err
}

func (p *Ports) holdChains() (all []*nftables.Chain) {
	for port := range p.holds {
		all = append(all, p.layout.holdChain(port))
	}
	return all
}

func (p *Ports) addHoldRules(b *batch) {
	clear(p.narrowed)
	for port, addrs := range p.holds {
		ruleWriter{p.layout, b}.addHoldRules(p.layout.holdChain(port), port, addrs)
	}
}

package vip

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/internal/host/sockdiag"
	"github.com/solevip/solevip/vip/internal/subject"
)

// Connection is a TCP connection to a VIP.
type Connection struct {
	Local, Remote netip.AddrPort
	// SYN is the sequence number of a connection attempt that has got no reply. It is 0 for a
	// connection that was established.
	SYN uint32
}

// ClientObserver learns when clients need a tickle; see [Clients.Tickle]. Its methods must not block.
type ClientObserver interface {
	// Announced is called once after addresses have come up, when they have been announced.
	Announced(addrs []netip.Addr)
	// Waiting is called for each connection attempt that [ServerPort.Suspend] makes wait.
	Waiting(Connection)
	// Expected lists the attempts that have lately waited for some VIPs on any node, oldest first.
	Expected(vips []netip.Addr) []Connection
	// Stranded is asked just before a permit expires. It reports whether the next holder can't learn
	// of a connection, which is then reset while the guard still lets the reset pass.
	Stranded(Connection) bool
}

// Suspension says which new connections [ServerPort.Suspend] stops, beyond those at the VIPs.
type Suspension struct {
	// NodePort also refuses new connections at the group's node port.
	NodePort bool
	// ExceptLocal lets this node's own programs connect.
	ExceptLocal bool
	// Queue keeps the attempts, so that [ServerPort.Resume] can let them in one by one.
	Queue bool
}

// rescanTime is the longest time between two scans. Only closed connections can be missed for that long.
const rescanTime = 10 * time.Second

// Clients lists the clients of the protected VIPs, and tickles those of a previous holder. It keeps the
// Kernel's lock only to look up a link, so it never delays a renewal.
type Clients struct {
	k        *Kernel
	observer atomic.Pointer[ClientObserver]

	// These fields describe the last scan of the sockets.
	mu      sync.Mutex
	scanner *sockdiag.Scanner
	at      time.Duration
	opened  string // the kernel's counters before that scan; "" if they are unknown
	up      int    // how many addresses were up
}

// hasClients reports whether an address is a protected VIP.
func hasClients(a Address) bool { return !a.Lenient && !subject.IsNodePort(a.IP()) }

// Observe sets the observer. Call it before the first Bind.
func (cl *Clients) Observe(o ClientObserver) { cl.observer.Store(&o) }

// Connections calls each for the connections to the protected VIPs that are up. If no connection
// can have been opened since a recent call, it lists none, and returns false.
func (cl *Clients) Connections(each func(Connection)) (listed bool, err error) {
	up, now := map[netip.Addr]bool{}, cl.k.clock()
	for ip, groups := range cl.k.groups.byVIP {
		if slices.ContainsFunc(groups, func(g *group) bool { return g.permitted(now) }) {
			up[ip] = true
		}
	}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if len(up) == 0 {
		cl.up = 0
		return false, nil
	}
	opened := cl.scanner.Opened()
	if opened != "" && opened == cl.opened && len(up) == cl.up && now < cl.at+rescanTime {
		return false, nil
	}
	err = cl.scanner.Scan(func(local, remote netip.AddrPort) {
		if up[local.Addr()] && remote.Addr() != local.Addr() {
			each(Connection{Local: local, Remote: remote})
		}
	})
	if err == nil {
		cl.at, cl.opened, cl.up = now, opened, len(up)
	}
	return err == nil, err
}

// Protects reports whether an address is a protected VIP that this node may hold.
func (cl *Clients) Protects(ip netip.Addr) bool { return len(cl.k.groups.byVIP[ip]) > 0 }

// Serves reports whether this node has a permit for a protected VIP, and has announced it.
func (cl *Clients) Serves(ip netip.Addr) bool {
	return slices.ContainsFunc(cl.k.groups.byVIP[ip], func(g *group) bool { return g.serves(cl.k.clock()) })
}

// Tickle makes the clients of connections that this node doesn't have notice that. A client that
// waits for a reply gets a reset, and one that waits to connect tries again. A connection that this
// node does have is not disturbed. Tickle skips the addresses that the node doesn't serve, and
// returns the first failure.
func (cl *Clients) Tickle(all []Connection) (failed error) {
	for _, c := range all {
		if from, to := c.Local.Addr(), c.Remote.Addr(); from.Is4() != to.Is4() || !to.IsGlobalUnicast() && !to.IsLinkLocalUnicast() {
			continue
		}
		for _, g := range cl.k.groups.byVIP[c.Local.Addr()] {
			for _, link := range cl.scopes(g, c) {
				if !g.serves(cl.k.clock()) {
					break
				}
				if err := cl.k.ports.tickler.TickleForeign(c.Local, c.Remote, link, c.SYN); err != nil && failed == nil {
					failed = fmt.Errorf("tickle from %v to %v: %w", c.Local, c.Remote, err)
				}
			}
		}
	}
	return failed
}

// scopes returns the links on which a link-local connection may be, and 0 for any other connection.
func (cl *Clients) scopes(g *group, c Connection) (indexes []int) {
	ip := c.Local.Addr()
	if ip.Is4() || !ip.IsLinkLocalUnicast() && !c.Remote.Addr().IsLinkLocalUnicast() {
		return []int{0}
	}
	cl.k.mu.Lock()
	defer cl.k.mu.Unlock()
	links := cl.k.findLinks([]*group{g})
	for _, a := range g.allowed {
		if on, known := links[a.Interface]; known && a.IP() == ip {
			indexes = append(indexes, on.Index)
		}
	}
	return indexes
}

// reportAnnounced notifies the observer of the groups' first announcement.
func (cl *Clients) reportAnnounced(names []string) {
	var addrs []netip.Addr
	for _, name := range names {
		if g := cl.k.groups.byName[name]; g != nil && g.permitted(cl.k.clock()) && g.unannounced.Swap(false) {
			addrs = append(addrs, ipsOf(slices.DeleteFunc(slices.Clone(g.addrs), func(a Address) bool { return !hasClients(a) }))...)
		}
	}
	if o := cl.observer.Load(); o != nil && len(addrs) > 0 {
		(*o).Announced(addrs)
	}
}

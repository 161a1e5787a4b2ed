package address

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/rtnl"
	"github.com/solevip/solevip/vip/internal/subject"
	"github.com/solevip/solevip/vip/internal/sysctl"
)

// Spec says how a virtual address goes on its link.
type Spec struct {
	Prefix netip.Prefix
	// Yields makes an IPv4 address a /32 while the node has its own address in that network. The
	// kernel treats a network's first address as the primary: the node sends from it, and deleting
	// it deletes the others. The virtual address must never have that role. Alone in its network it
	// keeps its prefix length, which provides the route.
	Yields bool

	Interface string
	Label     string // IPv4 only
	Scope     uint8  // RT_SCOPE_*
	Preferred bool   // IPv6 only: the node's own connections may use it as their source
}

// Request asks to add an address, or to give it a new lifetime.
type Request struct {
	Spec     Spec
	Index    int // of the link
	Lifetime time.Duration
}

// Found is an address that the kernel has on a link.
type Found struct {
	subject.Key
	Bits     int        // the prefix length
	Peer     netip.Addr // the other end of a point-to-point link; otherwise the address itself
	Index    int        // of the link
	Lifetime int        // valid_lft in seconds; 0 means for ever
}

// Matches reports whether f is the address s, on the right link and with a prefix length that s
// allows.
func (f Found) Matches(s Spec, links rtnl.Links) bool {
	if f.Addr != s.Prefix.Addr() || f.Peer != f.Addr {
		return false
	}
	on, known := links[s.Interface]
	return known && f.Index == on.Index && (f.Bits == s.Prefix.Bits() || s.Yields && f.Bits == f.Addr.BitLen())
}

// Network is a network that a link is in, through a virtual address or one of the node's own.
type Network struct {
	netip.Prefix     // not masked, so it has the address
	Index        int // of the link
}

// Table manages the virtual addresses of one network namespace. It is not safe for concurrent use.
type Table struct {
	conn     *rtnl.Conn
	settings *sysctl.Settings
	virtual  func(subject.Key) bool
	clock    func() time.Duration
	log      *slog.Logger

	networks  []Network                    // of all links, at the last List
	names     map[int]string               // each link's name when it got a link-local address
	ownSeen   map[netip.Addr]time.Duration // see hasOwnAddress
	promoting map[int]bool                 // the links that protectOthers has handled
}

// New returns a table. The function virtual distinguishes virtual addresses from the node's own.
func New(conn *rtnl.Conn, settings *sysctl.Settings, virtual func(subject.Key) bool, clock func() time.Duration, log *slog.Logger) *Table {
	return &Table{
		conn: conn, settings: settings, virtual: virtual, clock: clock, log: log,
		names: map[int]string{}, ownSeen: map[netip.Addr]time.Duration{}, promoting: map[int]bool{},
	}
}

// ReadNetworks asks the kernel for the networks of all links.
func ReadNetworks(conn *rtnl.Conn) ([]Network, error) {
	t := Table{conn: conn}
	_, err := t.List(func(subject.Key) bool { return false })
	return t.networks, err
}

// Networks returns the networks of all links, as the last List found them.
func (t *Table) Networks() []Network { return t.networks }

// List returns the wanted addresses, on whichever link they are.
func (t *Table) List(wanted func(subject.Key) bool) ([]Found, error) {
	const tries = 5
	for range tries {
		var list []Found
		var networks []Network
		changed, err := t.conn.Dump(unix.RTM_GETADDR, make([]byte, unix.SizeofIfAddrmsg), func(body []byte) {
			f, isIP := Parse(body)
			if !isIP {
				return
			}
			if f.Bits < f.Addr.BitLen() {
				networks = append(networks, Network{netip.PrefixFrom(f.Addr, f.Bits), f.Index})
			}
			if f.Key = t.Key(f.Addr, f.Index); wanted(f.Key) {
				list = append(list, f)
			}
		})
		if err != nil {
			return nil, fmt.Errorf("list of addresses: %w", err)
		}
		if !changed {
			t.networks = networks
			return list, nil
		}
	}
	return nil, fmt.Errorf("list of addresses: %w", netlink.ErrDumpInterrupted)
}

// Key returns the subject for an address on a link. A link-local address keeps the name that its
// link had when it was added. The guard matches links by name, so after a rename the address must
// still be found, and deleted.
func (t *Table) Key(addr netip.Addr, index int) subject.Key {
	if !subject.PerLink(addr) {
		return subject.Key{Addr: addr}
	}
	name, known := t.names[index]
	if !known {
		name = t.conn.Name(index)
	}
	return subject.Key{Addr: addr, Link: name}
}

// Add adds addresses, or renews their lifetimes. It returns the outcome of each request, in order.
func (t *Table) Add(requests []Request) []error {
	prefixes, messages := make([]netip.Prefix, len(requests)), make([]*nl.NetlinkRequest, len(requests))
	for i, r := range requests {
		if subject.PerLink(r.Spec.Prefix.Addr()) {
			t.names[r.Index] = r.Spec.Interface
		}
		prefixes[i] = t.prefix(r.Spec, r.Index)
		t.protectOthers(prefixes[i], r.Index)
		messages[i] = r.message(prefixes[i])
	}
	errs := t.conn.Send(messages)
	for i, err := range errs {
		if errors.Is(err, unix.EACCES) && prefixes[i].Addr().Is6() {
			err = fmt.Errorf("%w: IPv6 is turned off on %s (net.ipv6.conf.*.disable_ipv6)", err, requests[i].Spec.Interface)
		}
		if err != nil {
			errs[i] = fmt.Errorf("address %v: %w", prefixes[i], err)
		}
	}
	return errs
}

// Delete deletes addresses from their links. An address that is already gone is no error.
func (t *Table) Delete(list []Found) error {
	requests := make([]*nl.NetlinkRequest, len(list))
	for i, f := range list {
		prefix := netip.PrefixFrom(f.Addr, f.Bits)
		t.protectOthers(prefix, f.Index)
		// The same address may be there twice. IFA_ADDRESS makes the kernel compare the prefix
		// length too.
		req := addressRequest(unix.RTM_DELADDR, 0, prefix, 0, f.Index)
		req.AddData(nl.NewRtAttr(unix.IFA_LOCAL, f.Addr.AsSlice()))
		req.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, f.Peer.AsSlice()))
		requests[i] = req
	}
	var errs []error
	for i, err := range t.conn.Send(requests) {
		if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) && !errors.Is(err, unix.ENODEV) {
			errs = append(errs, fmt.Errorf("delete %v from %s: %w", list[i].Addr, t.conn.Name(list[i].Index), err))
		}
	}
	return errors.Join(errs...)
}

// DeleteAll deletes the unwanted addresses, on whichever link they are.
func (t *Table) DeleteAll(unwanted func(subject.Key) bool) error {
	present, err := t.List(unwanted)
	if err != nil {
		return err
	}
	return t.Delete(present)
}

// Outdated reports whether f is the address s with a prefix length that is no longer right; see
// [Spec.Yields].
func (t *Table) Outdated(f Found, s Spec) bool {
	return s.Yields && s.Prefix.Addr() == f.Addr && t.prefix(s, f.Index).Bits() != f.Bits
}

// prefix returns the prefix that an address must have on a link now.
func (t *Table) prefix(s Spec, index int) netip.Prefix {
	if addr := s.Prefix.Addr(); s.Yields && t.hasOwnAddress(addr, index) {
		return netip.PrefixFrom(addr, addr.BitLen())
	}
	return s.Prefix
}

// ownMemory is how long the node's own address still counts after it has disappeared. When the
// network is restarted, that address is back in a moment.
const ownMemory = time.Minute

// hasOwnAddress reports whether a link has, or recently had, an address of the node in the network
// of addr.
func (t *Table) hasOwnAddress(addr netip.Addr, index int) bool {
	now := t.clock()
	if slices.ContainsFunc(t.networks, func(n Network) bool {
		return n.Index == index && n.Contains(addr) && !t.virtual(subject.Key{Addr: n.Addr()})
	}) {
		t.ownSeen[addr] = now
		return true
	}
	at, known := t.ownSeen[addr]
	return known && now < at+ownMemory
}

// protectOthers makes the kernel keep the other addresses of a network when this one is deleted.
// Add calls it too, because the kernel deletes the address by itself if the daemon is killed.
func (t *Table) protectOthers(bound netip.Prefix, index int) {
	if bound.Addr().Is6() || bound.IsSingleIP() || t.promoting[index] {
		return
	}
	t.promoting[index] = true
	if err := t.settings.PromoteSecondaries(t.conn.Name(index)); err != nil {
		t.log.Warn("when this VIP is removed, the kernel may also remove other addresses of the same subnet", "address", bound, "error", err)
	}
}

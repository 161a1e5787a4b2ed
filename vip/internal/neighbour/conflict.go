package neighbour

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/socket"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/header"
	"github.com/solevip/solevip/vip/internal/rtnl"
)

// Target is an address to probe for.
type Target struct {
	Group     string // for reports; not empty
	Name      string // of the address, for reports
	Addr      netip.Addr
	Interface string // the link that the address belongs on
	// Via is the link that the probe leaves by: the parent if Interface has a virtual MAC, and
	// otherwise Interface. Only the holder may send from a virtual MAC, because switches forward to
	// the port that used it last.
	Via string
}

// Report receives a conflict: the host with this MAC has the target's address.
type Report func(t Target, mac net.HardwareAddr)

// Detector probes for addresses, and reports the other hosts that have them. It works behind a
// closed guard: packet sockets bypass netfilter, and the guard lets neighbour advertisements in. It
// is safe for concurrent use, and has its own netlink socket, so that it delays no renewal.
type Detector struct {
	log    *slog.Logger
	sender *Sender
	links  *netlink.Handle
	four   *socket.Conn
	six    *socket.Conn // nil if the kernel has no IPv6

	mu      sync.Mutex
	probed  map[location]*probe
	own     []netlink.Link // this node's links, as of ownAt
	ownAt   time.Time
	proxies map[proxy]time.Time // when each last replied for the dummy address
}

// location is an address on a link. The same address on another link belongs to another network.
type location struct {
	addr  netip.Addr
	index int
}

// probe records that a location was probed.
type probe struct {
	target   Target    // zero for the dummy address
	reported time.Time // when a conflict was last reported
}

// proxy is a host on a link that replies for every address.
type proxy struct {
	index int
	mac   string
}

const (
	// ReportPause is the least time between two reports for one address. Replies can arrive by the
	// thousand.
	ReportPause = 500 * time.Millisecond

	ownPause    = time.Second // between two listings of this node's links
	proxyMemory = 10 * time.Minute
	maxMessage  = 1500 // bytes
)

// DialDetector opens the sockets in the network namespace of the calling thread.
func DialDetector(sender *Sender, log *slog.Logger) (*Detector, error) {
	d := &Detector{log: log, sender: sender, probed: map[location]*probe{}, proxies: map[proxy]time.Time{}}
	var err error
	if d.links, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
		return nil, fmt.Errorf("netlink handle: %w", err)
	}
	if d.four, err = listenARP(); err != nil {
		return nil, errors.Join(fmt.Errorf("socket for ARP: %w", err), d.Close())
	}
	if d.six, err = listenAdvertisements(); errors.Is(err, unix.EAFNOSUPPORT) {
		d.six, err = nil, nil
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("socket for neighbour advertisements: %w", err), d.Close())
	}
	return d, nil
}

// Close closes the detector's sockets, but not its sender.
func (d *Detector) Close() error {
	var errs []error
	for _, c := range []*socket.Conn{d.four, d.six} {
		if c != nil {
			errs = append(errs, c.Close())
		}
	}
	d.links.Close()
	return errors.Join(errs...)
}

// Failure says why a probe was not sent.
type Failure struct {
	Group string // empty if a link is missing, which may concern several groups
	Err   error
}

// Probe sends one ARP probe (RFC 5227 section 2.1.1) or neighbour solicitation (RFC 4862 section
// 5.4.2) for each target. Listen receives the replies.
func (d *Detector) Probe(targets []Target) (failures []Failure) {
	known := rtnl.Links{}
	for _, t := range targets {
		on, found := known[t.Via]
		if !found {
			var err error
			if on, err = d.find(t.Via); err != nil {
				failures = append(failures, Failure{Err: err})
			}
			known[t.Via] = on
		}
		if !on.Ethernet() || !on.Up {
			continue
		}
		d.expect(location{t.Addr, on.Index}, t)
		if t.Via != t.Interface && t.Addr.Is6() {
			// If another router has the same virtual MAC, its multicast reply arrives on the
			// virtual MAC's link.
			if virtual, err := d.find(t.Interface); err == nil {
				d.expect(location{t.Addr, virtual.Index}, t)
			}
		}
		if err := d.send(t.Addr, on); err != nil {
			failures = append(failures, Failure{t.Group, fmt.Errorf("duplicate address probe for %v: %w", t.Addr, err)})
		}
	}
	return failures
}

func (d *Detector) send(addr netip.Addr, on rtnl.Link) error {
	frame, err := probeFrame(addr, on.MAC)
	if err != nil {
		return err
	}
	return d.sender.Send(on.Index, frame)
}

func (d *Detector) find(name string) (rtnl.Link, error) {
	found, err := d.links.LinkByName(name)
	if err != nil {
		return rtnl.Link{}, fmt.Errorf("interface %s: %w", name, err)
	}
	return rtnl.LinkOf(found.Attrs()), nil
}

// expect makes replies for a location count from now on.
func (d *Detector) expect(at location, t Target) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.probed[at] == nil {
		d.probed[at] = &probe{}
	}
	d.probed[at].target = t
}

// Listen reports conflicts for the probed addresses until ctx ends or a socket fails. It ignores
// this node's own interfaces, and routers with proxy ARP. It calls report from two goroutines.
func (d *Detector) Listen(ctx context.Context, report Report) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var errSix error
	var reader sync.WaitGroup
	if d.six != nil {
		reader.Go(func() {
			errSix = d.receiveAdvertisements(ctx, report)
			stop()
		})
	}
	err := d.receiveARP(ctx, report)
	stop()
	reader.Wait()
	return errors.Join(err, errSix)
}

func (d *Detector) receiveARP(ctx context.Context, report Report) error {
	packet := make([]byte, maxMessage)
	for {
		length, from, err := d.four.Recvfrom(ctx, packet, 0)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return fmt.Errorf("can't receive ARP: %w", err)
		}
		if addr, mac, ok := readARP(packet[:length]); ok {
			d.handleReply(location{addr, from.(*unix.SockaddrLinklayer).Ifindex}, mac, report)
		}
	}
}

func (d *Detector) receiveAdvertisements(ctx context.Context, report Report) error {
	message, control := make([]byte, maxMessage), make([]byte, 256)
	for {
		length, c, _, _, err := d.six.Recvmsg(ctx, message, control, 0)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return fmt.Errorf("can't receive neighbour advertisements: %w", err)
		}
		index, hops := readControl(control[:c])
		if addr, mac, ok := readAdvertisement(message[:length]); ok && hops == hopLimit {
			d.handleReply(location{addr, index}, mac, report)
		}
	}
}

func (d *Detector) handleReply(at location, mac net.HardwareAddr, report Report) {
	t, first := d.classify(at, mac, time.Now())
	if t.Group == "" {
		return
	}
	if first {
		d.probeForProxy(at)
	}
	report(t, mac)
}

// classify returns the target that a reply conflicts with, and whether this is its first conflict
// within proxyMemory. The target is zero if there is no conflict, or if one was just reported.
func (d *Detector) classify(at location, mac net.HardwareAddr, now time.Time) (t Target, first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.probed[at]
	if p == nil || now.Sub(p.reported) < ReportPause || d.isOwn(at.index, mac, now) {
		return Target{}, false
	}
	host := proxy{at.index, mac.String()}
	if p.target.Group == "" {
		d.proxies[host] = now
		return Target{}, false
	}
	if at, is := d.proxies[host]; is && now.Sub(at) < proxyMemory {
		return Target{}, false
	}
	first = now.Sub(p.reported) > proxyMemory
	p.reported = now
	return p.target, first
}

// isOwn reports whether a MAC that was seen on a link belongs to this node. Linux replies on every
// interface for all its addresses. A virtual MAC that is seen on its own link or on the parent
// belongs to another router.
func (d *Detector) isOwn(index int, mac net.HardwareAddr, now time.Time) bool {
	if now.Sub(d.ownAt) >= ownPause {
		all, err := d.links.LinkList()
		if err != nil {
			return false
		}
		d.own, d.ownAt = all, now
	}
	return slices.ContainsFunc(d.own, func(l netlink.Link) bool {
		on := l.Attrs()
		if l.Type() == "macvlan" && (on.ParentIndex == index || on.Index == index) {
			return false
		}
		return bytes.Equal(on.HardwareAddr, mac) || bytes.Equal(on.PermHWAddr, mac)
	})
}

// probeForProxy probes for an address that no host has. A router that replies has proxy ARP, so its
// other replies mean nothing. An address of this node would not do: a clone of the node replies for
// that, and a clone is a real conflict.
func (d *Detector) probeForProxy(at location) {
	if !at.addr.Is4() {
		return
	}
	on, err := d.links.LinkByIndex(at.index)
	if err != nil {
		return // the link has just gone
	}
	d.expect(location{header.DummyAddress, at.index}, Target{})
	if err := d.send(header.DummyAddress, rtnl.LinkOf(on.Attrs())); err != nil {
		d.log.Debug("proxy ARP probe not sent", "interface", on.Attrs().Name, "error", err)
	}
}

// IsProxy reports whether the host with this MAC has ever shown proxy ARP, on any link.
func (d *Detector) IsProxy(mac string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for p := range d.proxies {
		if p.mac == mac {
			return true
		}
	}
	return false
}

package vip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"
	"github.com/mdlayher/socket"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/claim"
)

// neighbours asks on the links for an address, and hears the machines that have it. Both go past
// the guard: packet sockets send behind it and hear before it, and it lets neighbour advertisements
// in. The sockets are its own, so that nothing else waits for it.
type neighbours struct {
	links *netlink.Handle
	four  *socket.Conn
	six   *socket.Conn // nil where the kernel has no IPv6

	mu      sync.Mutex
	asked   map[place]*question
	own     []netlink.Link // this machine's, as of ownAt
	ownAt   time.Time
	proxies map[proxy]time.Time // when each answered for an address that no machine has
}

// place is an address on a link. The same one on another link is another network's.
type place struct {
	addr  netip.Addr
	index int
}

// question is what was asked about a place.
type question struct {
	group   string // "" for an address that no machine has
	address Address
	link    string
	told    time.Time // when an answer was last passed on
}

// proxy is a machine on a link that answers for every address.
type proxy struct {
	index int
	mac   string
}

const (
	tellPause   = 500 * time.Millisecond // between two answers about one address that are passed on: they can come by the thousand
	ownPause    = time.Second            // between two looks at this machine's links
	proxyMemory = 10 * time.Minute
)

func dialNeighbours() (*neighbours, error) {
	n := &neighbours{asked: map[place]*question{}, proxies: map[proxy]time.Time{}}
	var err error
	if n.links, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
		return nil, fmt.Errorf("netlink handle: %w", err)
	}
	if n.four, err = listenARP(); err != nil {
		return nil, errors.Join(fmt.Errorf("socket for ARP: %w", err), n.close())
	}
	if n.six, err = listenAdvertisements(); errors.Is(err, unix.EAFNOSUPPORT) {
		n.six, err = nil, nil
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("socket for neighbour advertisements: %w", err), n.close())
	}
	return n, nil
}

func (n *neighbours) close() error {
	var errs []error
	for _, c := range []*socket.Conn{n.four, n.six} {
		if c != nil {
			errs = append(errs, c.Close())
		}
	}
	n.links.Close()
	return errors.Join(errs...)
}

// listenARP hears answers and announcements on all links. The kernel drops the questions of other
// machines, of which a large network is full, so they wake nobody.
func listenARP() (*socket.Conn, error) {
	const (
		drop   = 0
		accept = 0xffff
	)
	filter, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: arpSender, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: 0, SkipTrue: 5}, // a probe: its sender has no address yet
		bpf.TAX{},
		bpf.LoadAbsolute{Off: arpTarget, Size: 4},
		bpf.JumpIfX{Cond: bpf.JumpEqual, SkipTrue: 3},
		bpf.LoadAbsolute{Off: arpOperation, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(arp.OperationReply), SkipTrue: 1},
		bpf.RetConstant{Val: drop},
		bpf.RetConstant{Val: accept},
	})
	if err != nil {
		return nil, err
	}
	// The socket gets its protocol when it is bound, so it hears nothing before it has the filter.
	c, err := socket.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, 0, "arp", nil)
	if err != nil {
		return nil, err
	}
	err = c.SetBPF(filter)
	if err == nil {
		err = c.Bind(&unix.SockaddrLinklayer{Protocol: networkOrder(unix.ETH_P_ARP)})
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func networkOrder(v uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, v))
}

// listenAdvertisements hears neighbour advertisements on all links.
func listenAdvertisements() (*socket.Conn, error) {
	c, err := socket.Socket(unix.AF_INET6, unix.SOCK_RAW, unix.IPPROTO_ICMPV6, "icmp6", nil)
	if err != nil {
		return nil, err
	}
	const filterOption = 1 // ICMPV6_FILTER
	err = errors.Join(
		c.SetsockoptICMPv6Filter(unix.IPPROTO_ICMPV6, filterOption, onlyICMP6(neighbourAdvertise)),
		c.SetsockoptInt(unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1),
		c.SetsockoptInt(unix.IPPROTO_IPV6, unix.IPV6_RECVHOPLIMIT, 1),
	)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Ask sends one question for each address of the groups, as a machine does before it uses an
// address: an ARP probe (RFC 5227 §2.1.1) or a neighbour solicitation (RFC 4862 §5.4.2). Neighbours
// learn nothing from either. [Kernel.Strangers] hears the answers. The groups may be up or down,
// and nothing else is delayed.
func (k *Kernel) Ask(groups ...string) error {
	questions, err := k.questions(groups)
	errs := []error{err}
	known := map[string]link{}
	for _, q := range questions {
		on, looked := known[q.link]
		if !looked {
			if on, err = k.neighbours.find(q.link); err != nil {
				errs = append(errs, err)
			}
			known[q.link] = on
		}
		if len(on.hardware) != len(everyone) || !on.up {
			continue // the link is missing or down, or it isn't Ethernet and nobody resolves addresses there
		}
		k.neighbours.note(place{q.address.IP(), on.index}, q)
		if q.link != q.address.Interface && q.address.IP().Is6() {
			// An answer that another router sends to all nodes from the same virtual MAC comes by that link.
			if virtual, err := k.neighbours.find(q.address.Interface); err == nil {
				k.neighbours.note(place{q.address.IP(), virtual.index}, q)
			}
		}
		if err := k.ask(q.address.IP(), on); err != nil {
			errs = append(errs, &GroupError{q.group, fmt.Errorf("question who has %v: %w", q.address.IP(), err)})
		}
	}
	return errors.Join(errs...)
}

// questions lists the groups' addresses. Only the holder may send from a virtual MAC address,
// because switches lead frames to the port that used it last. So the question goes out by the
// interface below.
func (k *Kernel) questions(names []string) ([]question, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	groups, err := k.lookup(names)
	var out []question
	for _, g := range groups {
		for _, a := range g.allowed {
			out = append(out, question{group: g.name, address: a, link: g.below(a.Interface)})
		}
	}
	return out, err
}

func (k *Kernel) ask(addr netip.Addr, on link) error {
	frame, err := inquire(addr, on.hardware)
	if err != nil {
		return err
	}
	return k.frames.send(on.index, frame)
}

// inquire is the question for an address, without an address of the sender.
func inquire(addr netip.Addr, from net.HardwareAddr) ([]byte, error) {
	if addr.Is4() {
		packet, err := arp.NewPacket(arp.OperationRequest, from, netip.IPv4Unspecified(), nobody, addr)
		if err != nil {
			return nil, err
		}
		body, err := packet.MarshalBinary()
		return ethernet(everyone, from, unix.ETH_P_ARP, body), err
	}
	group, err := ndp.SolicitedNodeMulticast(addr)
	if err != nil {
		return nil, err
	}
	return discovery(&ndp.NeighborSolicitation{TargetAddress: addr}, from, netip.IPv6Unspecified(), group)
}

func (n *neighbours) find(name string) (link, error) {
	found, err := n.links.LinkByName(name)
	if err != nil {
		return link{}, fmt.Errorf("interface %s: %w", name, err)
	}
	return linkOf(found.Attrs()), nil
}

// note remembers what was asked.
func (n *neighbours) note(at place, q question) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if was := n.asked[at]; was != nil {
		q.told = was.told
	}
	n.asked[at] = &q
}

// Strangers passes on each other machine that says it has an address which [Kernel.Ask] asked for.
// It returns when ctx ends, or with an error when it can't hear any more. It passes over this
// machine's own interfaces, as several may be in one segment, and over routers that answer for
// every address (proxy ARP). When several machines have one address at a time, it names one of
// them.
func (k *Kernel) Strangers(ctx context.Context, tell func(group string, s claim.Stranger)) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var errSix error
	var reader sync.WaitGroup
	if k.neighbours.six != nil {
		reader.Go(func() {
			errSix = k.hearAdvertisements(ctx, tell)
			stop()
		})
	}
	err := k.hearARP(ctx, tell)
	stop()
	reader.Wait()
	return errors.Join(err, errSix)
}

const longestMessage = 1500 // bytes

func (k *Kernel) hearARP(ctx context.Context, tell func(string, claim.Stranger)) error {
	packet := make([]byte, longestMessage)
	for {
		length, from, err := k.neighbours.four.Recvfrom(ctx, packet, 0)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return fmt.Errorf("ARP is not heard: %w", err)
		}
		if addr, mac, ok := readARP(packet[:length]); ok {
			k.heard(place{addr, from.(*unix.SockaddrLinklayer).Ifindex}, mac, tell)
		}
	}
}

func (k *Kernel) hearAdvertisements(ctx context.Context, tell func(string, claim.Stranger)) error {
	message, control := make([]byte, longestMessage), make([]byte, 256)
	for {
		length, c, _, _, err := k.neighbours.six.Recvmsg(ctx, message, control, 0)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return fmt.Errorf("neighbour advertisements are not heard: %w", err)
		}
		index, hops := readControl(control[:c])
		if addr, mac, ok := readAdvertisement(message[:length]); ok && hops == 255 {
			k.heard(place{addr, index}, mac, tell)
		}
	}
}

// readARP says where an ARP packet places an address.
func readARP(packet []byte) (addr netip.Addr, mac net.HardwareAddr, ok bool) {
	var p arp.Packet
	if err := p.UnmarshalBinary(packet); err != nil || p.ProtocolType != unix.ETH_P_IP || len(p.SenderHardwareAddr) != len(everyone) {
		return netip.Addr{}, nil, false
	}
	return p.SenderIP, p.SenderHardwareAddr, p.SenderIP.Is4() && !p.SenderIP.IsUnspecified()
}

// readAdvertisement says where a neighbour advertisement places an address. An advertisement that
// doesn't override comes from a proxy, or is for an anycast address, which many machines may have
// (RFC 4861 §7.2.7, §7.2.8).
func readAdvertisement(message []byte) (addr netip.Addr, mac net.HardwareAddr, ok bool) {
	m, err := ndp.ParseMessage(message)
	na, is := m.(*ndp.NeighborAdvertisement)
	if err != nil || !is || !na.Override {
		return netip.Addr{}, nil, false
	}
	for _, o := range na.Options {
		if l, is := o.(*ndp.LinkLayerAddress); is && l.Direction == ndp.Target && len(l.Addr) == len(everyone) {
			return na.TargetAddress, l.Addr, true
		}
	}
	return netip.Addr{}, nil, false
}

// readControl finds the link and the hop limit of a message.
func readControl(control []byte) (index, hops int) {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return 0, 0
	}
	for _, m := range messages {
		switch {
		case m.Header.Level != unix.IPPROTO_IPV6:
		case m.Header.Type == unix.IPV6_PKTINFO && len(m.Data) >= 20:
			index = int(binary.NativeEndian.Uint32(m.Data[16:])) // behind the address, in struct in6_pktinfo
		case m.Header.Type == unix.IPV6_HOPLIMIT && len(m.Data) >= 4:
			hops = int(binary.NativeEndian.Uint32(m.Data))
		}
	}
	return index, hops
}

// heard passes an answer on if it is a stranger's.
func (k *Kernel) heard(at place, mac net.HardwareAddr, tell func(string, claim.Stranger)) {
	q, first := k.neighbours.judge(at, mac, time.Now())
	if q.group == "" {
		return
	}
	if first {
		k.tryProxy(at)
	}
	tell(q.group, claim.Stranger{Address: q.address.key(), Interface: q.link, MAC: mac.String()})
}

// judge returns the question that a stranger answers, and whether this is the first answer for a
// while. The question is empty if no stranger answers, or if an answer was passed on a moment ago.
func (n *neighbours) judge(at place, mac net.HardwareAddr, now time.Time) (q question, first bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	asked := n.asked[at]
	if asked == nil || now.Sub(asked.told) < tellPause || n.isOwn(at.index, mac, now) {
		return question{}, false
	}
	who := proxy{at.index, mac.String()}
	if asked.group == "" {
		n.proxies[who] = now
		return question{}, false
	}
	if at, is := n.proxies[who]; is && now.Sub(at) < proxyMemory {
		return question{}, false
	}
	first = now.Sub(asked.told) > proxyMemory
	asked.told = now
	return *asked, first
}

// isOwn reports whether a MAC address that was heard on a link is one of this machine's: Linux answers
// on every interface for all of its addresses. A virtual MAC address that is heard on its own link is
// another router's.
func (n *neighbours) isOwn(index int, mac net.HardwareAddr, now time.Time) bool {
	if now.Sub(n.ownAt) >= ownPause {
		all, err := n.links.LinkList()
		if err != nil {
			return false
		}
		n.own, n.ownAt = all, now
	}
	return slices.ContainsFunc(n.own, func(l netlink.Link) bool {
		on := l.Attrs()
		if l.Type() == "macvlan" && (on.ParentIndex == index || on.Index == index) {
			return false
		}
		return bytes.Equal(on.HardwareAddr, mac) || bytes.Equal(on.PermHWAddr, mac)
	})
}

// unused is an address that no machine has: the IPv4 dummy address of RFC 7600.
var unused = netip.MustParseAddr("192.0.0.8")

// tryProxy asks on a link for an address that no machine has. A router that answers for it has proxy
// ARP, and its other answers say nothing. To ask for an address of this machine would not do: a copy
// of the machine answers for that, and is a stranger.
func (k *Kernel) tryProxy(at place) {
	if !at.addr.Is4() {
		return
	}
	on, err := k.neighbours.links.LinkByIndex(at.index)
	if err != nil {
		return // it has just gone
	}
	k.neighbours.note(place{unused, at.index}, question{})
	if err := k.ask(unused, linkOf(on.Attrs())); err != nil {
		k.log.Debug("no question whether a router has proxy ARP", "interface", on.Attrs().Name, "error", err)
	}
}

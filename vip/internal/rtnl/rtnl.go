package rtnl

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/nlraw"
)

// Conn is a connection to rtnetlink. It is not safe for concurrent use.
type Conn struct {
	handle  *netlink.Handle
	sock    *nl.NetlinkSocket // for Send and Dump
	port    uint32
	session nlraw.Session
}

const (
	changesPerPacket = 256     // the replies have to fit the socket's buffer
	receiveBuffer    = 4 << 20 // bytes
)

// Dial connects in the network namespace of the calling thread.
func Dial() (*Conn, error) {
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("netlink handle: %w", err)
	}
	c := &Conn{handle: handle}
	if c.sock, err = nl.Subscribe(unix.NETLINK_ROUTE); err != nil {
		c.Close()
		return nil, fmt.Errorf("netlink socket: %w", err)
	}
	if c.port, err = c.sock.GetPid(); err != nil {
		c.Close()
		return nil, fmt.Errorf("netlink socket: %w", err)
	}
	timeout := unix.NsecToTimeval((5 * time.Second).Nanoseconds())
	if err := errors.Join(c.sock.SetReceiveTimeout(&timeout), c.sock.SetSendTimeout(&timeout)); err != nil {
		c.Close()
		return nil, fmt.Errorf("netlink socket: %w", err)
	}
	if c.sock.SetReceiveBufferSize(receiveBuffer, true) != nil {
		// The process may not exceed the system's limit, so it takes what the limit allows.
		_ = c.sock.SetReceiveBufferSize(receiveBuffer, false)
	}
	return c, nil
}

// Close closes the sockets.
func (c *Conn) Close() error {
	c.handle.Close()
	if c.sock != nil {
		c.sock.Close()
	}
	return nil
}

// Handle returns the netlink library's client, for requests that need not be fast.
func (c *Conn) Handle() *netlink.Handle { return c.handle }

// PortID returns the netlink port that marks the changes of Send in the kernel's events.
func (c *Conn) PortID() uint32 { return c.port }

// Dump requests a list; see [nlraw.Session.Dump].
func (c *Conn) Dump(kind uint16, request []byte, found func(body []byte)) (changed bool, err error) {
	return c.session.Dump(c.sock.GetFd(), kind, request, found)
}

// Send delivers requests in order, and returns the outcome of each. It puts many in one packet, so
// that renewing a thousand addresses takes a handful of system calls.
func (c *Conn) Send(requests []*nl.NetlinkRequest) []error {
	errs := make([]error, 0, len(requests))
	for chunk := range slices.Chunk(requests, changesPerPacket) {
		errs = append(errs, c.sendPacket(chunk)...)
	}
	return errs
}

func (c *Conn) sendPacket(requests []*nl.NetlinkRequest) []error {
	requests[len(requests)-1].Flags |= unix.NLM_F_ACK
	var packet []byte
	for _, r := range requests {
		r.Seq = c.session.NextSeq()
		packet = append(packet, r.Serialize()...)
		packet = append(packet, make([]byte, -len(packet)&(unix.NLMSG_ALIGNTO-1))...)
	}
	if err := unix.Sendto(c.sock.GetFd(), packet, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return slices.Repeat([]error{fmt.Errorf("netlink send: %w", err)}, len(requests))
	}
	return c.session.Results(c.sock.GetFd(), len(requests))
}

// Link is the state of an interface at one moment.
type Link struct {
	Index   int
	MAC     net.HardwareAddr
	Up      bool
	Running bool // it is up and has a carrier
}

// Links holds links by name.
type Links map[string]Link

// LinkOf converts the netlink library's description of a link.
func LinkOf(a *netlink.LinkAttrs) Link {
	return Link{a.Index, a.HardwareAddr, a.Flags&net.FlagUp != 0, a.RawFlags&unix.IFF_RUNNING != 0}
}

// Ethernet reports whether the link has Ethernet addresses. Only then do neighbours use ARP or
// neighbour discovery.
func (l Link) Ethernet() bool { return len(l.MAC) == 6 }

// Find looks up each distinct name once. With an error it still returns the links that it found.
func (c *Conn) Find(names ...string) (Links, error) {
	known := Links{}
	var errs []error
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		found, err := c.handle.LinkByName(name)
		if err != nil {
			errs = append(errs, fmt.Errorf("interface %s: %w", name, err))
			continue
		}
		known[name] = LinkOf(found.Attrs())
	}
	return known, errors.Join(errs...)
}

// Name returns a link's current name, or "link N" if it is gone.
func (c *Conn) Name(index int) string {
	request, err := unix.NewIfreq("")
	if err == nil {
		request.SetUint32(uint32(index))
		err = unix.IoctlIfreq(c.sock.GetFd(), unix.SIOCGIFNAME, request)
	}
	if err != nil {
		return fmt.Sprintf("link %d", index)
	}
	return request.Name()
}

// SetUp sets links up.
func (c *Conn) SetUp(indices []int) error {
	requests := make([]*nl.NetlinkRequest, len(indices))
	for i, index := range indices {
		requests[i] = nl.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_ACK)
		body := nl.NewIfInfomsg(unix.AF_UNSPEC)
		body.Index, body.Change, body.Flags = int32(index), unix.IFF_UP, unix.IFF_UP
		requests[i].AddData(body)
	}
	var errs []error
	for i, err := range c.Send(requests) {
		if err != nil {
			errs = append(errs, fmt.Errorf("set %s up: %w", c.Name(indices[i]), err))
		}
	}
	return errors.Join(errs...)
}

// These are attributes of RTM_GETNETCONF (linux/netconf.h).
const netconfIndex, netconfForwarding = 1, 2

// ForwardsIPv6 reports whether the kernel routes the IPv6 packets that arrive on a link. If so, the
// node is a router to its neighbours there.
func (c *Conn) ForwardsIPv6(index int) (bool, error) {
	request := nl.NewNetlinkRequest(unix.RTM_GETNETCONF, 0)
	// The library increments Seq before it uses it.
	request.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_ROUTE: {Seq: c.session.NextSeq() - 1, Socket: c.sock}}
	link := nl.NewRtAttr(netconfIndex, binary.NativeEndian.AppendUint32(nil, uint32(index)))
	request.AddRawData(append([]byte{unix.AF_INET6, 0, 0, 0}, link.Serialize()...))
	replies, err := request.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWNETCONF)
	if err != nil {
		return false, fmt.Errorf("forwarding of link %d: %w", index, err)
	}
	for _, r := range replies {
		attributes, err := nl.ParseRouteAttr(r[min(4, len(r)):])
		if err != nil {
			return false, fmt.Errorf("forwarding of link %d: %w", index, err)
		}
		for _, a := range attributes {
			if a.Attr.Type == netconfForwarding && len(a.Value) >= 4 {
				return binary.NativeEndian.Uint32(a.Value) != 0, nil
			}
		}
	}
	return false, fmt.Errorf("forwarding of link %d: %w", index, errors.New("kernel gave no answer"))
}

// List calls list, and repeats the call if a change interrupted the dump. An address family that
// the kernel lacks gives an empty list.
func List[T any](list func() ([]T, error)) (all []T, err error) {
	for range 5 {
		if all, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	if errors.Is(err, unix.EAFNOSUPPORT) { // booted with ipv6.disable=1
		return nil, nil
	}
	return all, err
}

// Family returns netlink's number for IPv6 or IPv4.
func Family(six bool) int {
	if six {
		return netlink.FAMILY_V6
	}
	return netlink.FAMILY_V4
}

// Prefix converts a network that the kernel reported. A nil network means all addresses.
func Prefix(n *net.IPNet, six bool) netip.Prefix {
	if n == nil {
		if six {
			return netip.PrefixFrom(netip.IPv6Unspecified(), 0)
		}
		return netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	}
	bits, _ := n.Mask.Size()
	a := Addr(n.IP)
	return netip.PrefixFrom(a, bits)
}

// Addr converts an address that the kernel reported. A nil address becomes the invalid one.
func Addr(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

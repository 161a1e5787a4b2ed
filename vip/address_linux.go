package vip

import (
	"cmp"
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
)

// links adds, refreshes and deletes addresses. Changes go out many to a packet: a refresh of a thousand addresses
// is a handful of system calls.
type links struct {
	handle *netlink.Handle
	sock   *nl.NetlinkSocket // for changes; its port number marks their echoes
	port   uint32
	answers

	networks []network                  // on all links, when addresses were listed last
	routes   map[[2]int][]netlink.Route // by link and family, as listed for the last survey
	placed   map[int]string             // what links were called when a link-local address was put on them
}

// network is one that a link is in, by an address of its own or of ours.
type network struct {
	netip.Prefix // with the address
	index        int
}

// found is a guarded address on a link.
type found struct {
	subject
	prefix int
	peer   netip.Addr // the other end of a point-to-point link; otherwise the address itself
	index  int        // of the link
	life   int        // valid_lft, seconds; 0: for ever
}

const (
	changesPerPacket = 256     // the answers have to fit the socket's buffer
	answersBuffer    = 4 << 20 // bytes
)

func dialLinks() (*links, error) {
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("netlink handle: %w", err)
	}
	l := &links{handle: handle, placed: map[int]string{}}
	if l.sock, err = nl.Subscribe(unix.NETLINK_ROUTE); err != nil {
		l.close()
		return nil, fmt.Errorf("netlink socket: %w", err)
	}
	if l.port, err = l.sock.GetPid(); err != nil {
		l.close()
		return nil, fmt.Errorf("netlink socket: %w", err)
	}
	timeout := unix.NsecToTimeval((5 * time.Second).Nanoseconds())
	if err := errors.Join(l.sock.SetReceiveTimeout(&timeout), l.sock.SetSendTimeout(&timeout)); err != nil {
		l.close()
		return nil, fmt.Errorf("netlink socket: %w", err)
	}
	if l.sock.SetReceiveBufferSize(answersBuffer, true) != nil {
		// Not privileged to exceed the limit: as much as there is.
		_ = l.sock.SetReceiveBufferSize(answersBuffer, false)
	}
	return l, nil
}

func (l *links) close() {
	l.handle.Close()
	if l.sock != nil {
		l.sock.Close()
	}
}

// list finds every address for which guarded says yes, on any link.
func (l *links) list(guarded func(subject) bool) ([]found, error) {
	const tries = 5
	for range tries {
		var list []found
		var networks []network
		changed, err := l.dump(l.sock.GetFd(), unix.RTM_GETADDR, make([]byte, unix.SizeofIfAddrmsg), func(body []byte) {
			f, isIP := readAddress(body)
			if !isIP {
				return
			}
			if f.prefix < f.addr.BitLen() {
				networks = append(networks, network{netip.PrefixFrom(f.addr, f.prefix), f.index})
			}
			if f.subject = l.subject(f.addr, f.index); guarded(f.subject) {
				list = append(list, f)
			}
		})
		if err != nil {
			return nil, fmt.Errorf("list of addresses: %w", err)
		}
		if !changed {
			l.networks = networks
			return list, nil
		}
	}
	return nil, fmt.Errorf("list of addresses: %w", netlink.ErrDumpInterrupted)
}

// subject is what an address on a link is to the guard. One that we put on a link which was renamed
// since is still ours: it has to go, as the guard knows the link by its name.
func (l *links) subject(addr netip.Addr, index int) subject {
	if name, known := l.placed[index]; known && perLink(addr) {
		return subject{addr, name}
	}
	if perLink(addr) {
		return subject{addr, l.name(index)}
	}
	return subject{addr: addr}
}

// readAddress reads a struct ifaddrmsg and its attributes (rtnetlink(7)).
func readAddress(body []byte) (f found, isIP bool) {
	if len(body) < unix.SizeofIfAddrmsg || body[0] != unix.AF_INET && body[0] != unix.AF_INET6 {
		return f, false
	}
	f.prefix, f.index = int(body[1]), int(binary.NativeEndian.Uint32(body[ifaIndex:]))
	for kind, value := range attributes(body[unix.SizeofIfAddrmsg:]) {
		switch {
		case kind == unix.IFA_LOCAL:
			f.addr, _ = netip.AddrFromSlice(value)
		case kind == unix.IFA_ADDRESS:
			f.peer, _ = netip.AddrFromSlice(value)
		case kind == unix.IFA_CACHEINFO && len(value) >= unix.SizeofIfaCacheinfo:
			if valid := binary.NativeEndian.Uint32(value[4:]); valid != forever {
				f.life = int(valid)
			}
		}
	}
	// Without a peer, IPv6 has the local address in IFA_ADDRESS alone.
	f.addr, f.peer = cmp.Or(f.addr, f.peer).Unmap(), cmp.Or(f.peer, f.addr).Unmap()
	return f, f.addr.IsValid()
}

const forever = 0xffffffff // INFINITY_LIFE_TIME

// link is what an interface's name stands for now.
type link struct {
	index    int
	hardware net.HardwareAddr
	up       bool
	running  bool // it has a carrier, too
}

// find resolves interface names, each once.
func (l *links) find(names []string) (map[string]link, error) {
	known := map[string]link{}
	var errs []error
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		found, err := l.handle.LinkByName(name)
		if err != nil {
			errs = append(errs, fmt.Errorf("interface %s: %w", name, err))
			continue
		}
		known[name] = linkOf(found.Attrs())
	}
	return known, errors.Join(errs...)
}

func linkOf(a *netlink.LinkAttrs) link {
	return link{a.Index, a.HardwareAddr, a.Flags&net.FlagUp != 0, a.RawFlags&unix.IFF_RUNNING != 0}
}

// name is what a link is called now.
func (l *links) name(index int) string {
	request, err := unix.NewIfreq("")
	if err == nil {
		request.SetUint32(uint32(index))
		err = unix.IoctlIfreq(l.sock.GetFd(), unix.SIOCGIFNAME, request)
	}
	if err != nil {
		return fmt.Sprintf("link %d", index)
	}
	return request.Name()
}

// put is an address to be added, or to be given a new lifetime.
type put struct {
	addr  Address
	bound netip.Prefix // as which
	index int
	life  time.Duration
}

// request words the change for the kernel: valid_lft is the lifetime in whole seconds, rounded down, plus one.
func (p put) request() *nl.NetlinkRequest {
	bound := p.bound
	addr := bound.Addr()
	valid := uint32(p.life/time.Second) + 1
	info := unix.IfaCacheinfo{Valid: valid, Prefered: valid}
	flags := 0
	if addr.Is6() {
		// No DAD: the lease says that the address is ours alone, and DAD would cost a second. Deprecated (preferred
		// for 0 s) unless asked otherwise, so that connections of our own don't choose it as their source.
		flags = unix.IFA_F_NODAD
		if !p.addr.Preferred {
			info.Prefered = 0
		}
		if bound.IsSingleIP() {
			flags |= unix.IFA_F_NOPREFIXROUTE
		}
	}
	req := addressRequest(unix.RTM_NEWADDR, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, bound, p.addr.Scope, p.index)
	req.AddData(nl.NewRtAttr(unix.IFA_LOCAL, addr.AsSlice()))
	req.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, addr.AsSlice()))
	if flags != 0 {
		req.AddData(nl.NewRtAttr(unix.IFA_FLAGS, binary.NativeEndian.AppendUint32(nil, uint32(flags))))
	}
	if addr.Is4() && bound.Bits() < 31 {
		req.AddData(nl.NewRtAttr(unix.IFA_BROADCAST, broadcast(bound).AsSlice()))
	}
	if addr.Is4() && p.addr.Label != "" {
		req.AddData(nl.NewRtAttr(unix.IFA_LABEL, append([]byte(p.addr.Label), 0)))
	}
	cache := nl.IfaCacheInfo{IfaCacheinfo: info}
	req.AddData(nl.NewRtAttr(unix.IFA_CACHEINFO, cache.Serialize()))
	return req
}

func addressRequest(kind, flags int, addr netip.Prefix, scope uint8, index int) *nl.NetlinkRequest {
	family := netlink.FAMILY_V4
	if addr.Addr().Is6() {
		family = netlink.FAMILY_V6
	}
	req := nl.NewNetlinkRequest(kind, flags)
	body := nl.NewIfAddrmsg(family)
	body.Prefixlen = uint8(addr.Bits())
	body.Scope = scope
	body.Index = uint32(index)
	req.AddData(body)
	return req
}

func broadcast(p netip.Prefix) netip.Addr {
	four := p.Addr().As4()
	all := binary.BigEndian.Uint32(four[:]) | ^uint32(0)>>p.Bits()
	binary.BigEndian.PutUint32(four[:], all)
	return netip.AddrFrom4(four)
}

// add brings addresses up, or renews their lifetimes. The errors are in the order of puts.
func (l *links) add(puts []put) []error {
	requests := make([]*nl.NetlinkRequest, len(puts))
	for i, p := range puts {
		requests[i] = p.request()
	}
	return l.send(requests)
}

// drop deletes addresses from their links; one that is gone already is no error.
func (l *links) drop(list []found) error {
	requests := make([]*nl.NetlinkRequest, len(list))
	for i, f := range list {
		// With IFA_ADDRESS the kernel compares the prefix length too: the same address may be there twice.
		req := addressRequest(unix.RTM_DELADDR, 0, netip.PrefixFrom(f.addr, f.prefix), 0, f.index)
		req.AddData(nl.NewRtAttr(unix.IFA_LOCAL, f.addr.AsSlice()))
		req.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, f.peer.AsSlice()))
		requests[i] = req
	}
	var errs []error
	for i, err := range l.send(requests) {
		if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) && !errors.Is(err, unix.ENODEV) {
			errs = append(errs, fmt.Errorf("delete %v from %s: %w", list[i].addr, l.name(list[i].index), err))
		}
	}
	return errors.Join(errs...)
}

// send delivers requests in order, several to a packet, and collects the kernel's answer to each.
func (l *links) send(requests []*nl.NetlinkRequest) []error {
	errs := make([]error, 0, len(requests))
	for chunk := range slices.Chunk(requests, changesPerPacket) {
		errs = append(errs, l.sendPacket(chunk)...)
	}
	return errs
}

// sendPacket asks for an acknowledgement of the last request only. The kernel works through them in
// order and reports each failure, so the others succeeded unless a report came before it.
func (l *links) sendPacket(requests []*nl.NetlinkRequest) []error {
	requests[len(requests)-1].Flags |= unix.NLM_F_ACK
	first := l.seq + 1
	var packet []byte
	for _, r := range requests {
		l.seq++
		r.Seq = l.seq
		packet = append(packet, r.Serialize()...)
		packet = append(packet, make([]byte, -len(packet)&(unix.NLMSG_ALIGNTO-1))...)
	}
	if err := unix.Sendto(l.sock.GetFd(), packet, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return slices.Repeat([]error{fmt.Errorf("netlink send: %w", err)}, len(requests))
	}
	errs := make([]error, len(requests))
	err := l.read(l.sock.GetFd(), func(h unix.NlMsghdr, body []byte) bool {
		if h.Type != unix.NLMSG_ERROR || h.Seq-first >= uint32(len(errs)) {
			return false // left over from an earlier packet
		}
		errs[h.Seq-first] = errorIn(body)
		return h.Seq == l.seq
	})
	if err != nil { // a report may be lost, so nothing is known to have succeeded
		return slices.Repeat([]error{err}, len(requests))
	}
	return errs
}

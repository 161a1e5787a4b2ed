package address

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/nlraw"
)

const (
	ifaIndex = 4          // the offset of the link's index in struct ifaddrmsg
	forever  = 0xffffffff // INFINITY_LIFE_TIME
)

// Parse reads a struct ifaddrmsg and its attributes (rtnetlink(7)). It leaves the link's name
// empty; see [Table.Key].
func Parse(body []byte) (f Found, isIP bool) {
	if len(body) < unix.SizeofIfAddrmsg || body[0] != unix.AF_INET && body[0] != unix.AF_INET6 {
		return f, false
	}
	f.Bits, f.Index = int(body[1]), int(binary.NativeEndian.Uint32(body[ifaIndex:]))
	for kind, value := range nlraw.Attrs(body[unix.SizeofIfAddrmsg:]) {
		switch {
		case kind == unix.IFA_LOCAL:
			f.Addr, _ = netip.AddrFromSlice(value)
		case kind == unix.IFA_ADDRESS:
			f.Peer, _ = netip.AddrFromSlice(value)
		case kind == unix.IFA_CACHEINFO && len(value) >= unix.SizeofIfaCacheinfo:
			if valid := binary.NativeEndian.Uint32(value[4:]); valid != forever {
				f.Lifetime = int(valid)
			}
		}
	}
	// Without a peer, IPv6 has the local address in IFA_ADDRESS alone.
	f.Addr, f.Peer = cmp.Or(f.Addr, f.Peer).Unmap(), cmp.Or(f.Peer, f.Addr).Unmap()
	return f, f.Addr.IsValid()
}

// message encodes the request. valid_lft is the lifetime in whole seconds, rounded down, plus one.
func (r Request) message(bound netip.Prefix) *nl.NetlinkRequest {
	addr := bound.Addr()
	valid := uint32(r.Lifetime/time.Second) + 1
	info := unix.IfaCacheinfo{Valid: valid, Prefered: valid}
	flags := 0
	if addr.Is6() {
		// Duplicate address detection would cost a second, and the lease already makes the address
		// exclusive. By default the address is deprecated (preferred for 0 s), so that the node's
		// own connections don't choose it as their source.
		flags = unix.IFA_F_NODAD
		if !r.Spec.Preferred {
			info.Prefered = 0
		}
		if bound.IsSingleIP() {
			flags |= unix.IFA_F_NOPREFIXROUTE
		}
	}
	req := addressRequest(unix.RTM_NEWADDR, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, bound, r.Spec.Scope, r.Index)
	req.AddData(nl.NewRtAttr(unix.IFA_LOCAL, addr.AsSlice()))
	req.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, addr.AsSlice()))
	if flags != 0 {
		req.AddData(nl.NewRtAttr(unix.IFA_FLAGS, binary.NativeEndian.AppendUint32(nil, uint32(flags))))
	}
	if addr.Is4() && bound.Bits() < 31 {
		req.AddData(nl.NewRtAttr(unix.IFA_BROADCAST, broadcast(bound).AsSlice()))
	}
	if addr.Is4() && r.Spec.Label != "" {
		req.AddData(nl.NewRtAttr(unix.IFA_LABEL, append([]byte(r.Spec.Label), 0)))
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

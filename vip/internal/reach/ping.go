package reach

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/header"
)

// pinger sends ICMP echo requests from any address of the node, and never blocks. The guard filters
// its packets like all others, so an address without a permit stays silent.
type pinger struct{ four, six int } // sockets; -1: there is none

// pingID is the identifier, sequence number and data of a request. The reply repeats them.
type pingID [12]byte

// These are ICMP types (RFC 792, RFC 4443).
const (
	echoRequest4, echoReply4 = 8, 0
	echoRequest6, echoReply6 = 128, 129
)

func dialPinger() (*pinger, error) {
	const (
		kind         = unix.SOCK_RAW | unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC
		filterOption = 1 // ICMP_FILTER and ICMPV6_FILTER
	)
	four, err := unix.Socket(unix.AF_INET, kind, unix.IPPROTO_ICMP)
	if err != nil {
		return nil, fmt.Errorf("socket for pings: %w", err)
	}
	p := &pinger{four, -1}
	err = unix.SetsockoptInt(four, unix.SOL_RAW, filterOption, ^(1 << echoReply4))
	if six, noIPv6 := unix.Socket(unix.AF_INET6, kind, unix.IPPROTO_ICMPV6); noIPv6 == nil {
		p.six = six
		err = errors.Join(err, unix.SetsockoptICMPv6Filter(six, unix.IPPROTO_ICMPV6, filterOption, header.OnlyICMP6(echoReply6)))
	}
	if err != nil {
		p.close()
		return nil, fmt.Errorf("socket for pings: %w", err)
	}
	return p, nil
}

// ping sends a request on a link. If from is invalid, the kernel chooses the source. A request that
// can't be sent counts as lost.
func (p *pinger) ping(from, to netip.Addr, index int) (id pingID) {
	rand.Read(id[:])
	request := append(make([]byte, 4), id[:]...)
	if to.Is6() {
		request[0] = echoRequest6 // the kernel fills in the checksum
		info := unix.PktInfo6(&unix.Inet6Pktinfo{Addr: from.As16(), Ifindex: uint32(index)})
		_ = unix.Sendmsg(p.six, request, info, &unix.SockaddrInet6{Addr: to.As16(), ZoneId: uint32(index)}, 0)
		return id
	}
	request[0] = echoRequest4
	binary.BigEndian.PutUint16(request[2:], header.Checksum(request))
	info := unix.Inet4Pktinfo{Ifindex: int32(index)}
	copy(info.Spec_dst[:], from.AsSlice())
	_ = unix.Sendmsg(p.four, request, unix.PktInfo4(&info), &unix.SockaddrInet4{Addr: to.As4()}, 0)
	return id
}

// replies returns the replies that have arrived since the last call.
func (p *pinger) replies() map[pingID]bool {
	const most = 512 // more than a socket's buffer holds; a flood must not keep the caller here
	got := map[pingID]bool{}
	var packet [128]byte
	for _, fd := range []int{p.four, p.six} {
		for range most {
			n, err := unix.Read(fd, packet[:])
			if err != nil {
				break
			}
			if at := n - len(pingID{}); at >= 0 {
				got[pingID(packet[at:])] = true
			}
		}
	}
	return got
}

func (p *pinger) close() {
	unix.Close(p.four)
	unix.Close(p.six)
	p.four, p.six = -1, -1
}

package portfilter

import (
	"encoding/binary"
	"math"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// A TCP socket's filter sees the TCP header at offset 0, and the IP header at SKF_NET_OFF of
// linux/filter.h.
const (
	ipHeader     = 0xfff00000
	destination4 = 16 // in the IP header
	destination6 = 24
	tcpFlags     = 13
	syn, ack     = 0x02, 0x10
)

var (
	accept = unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: math.MaxUint32}
	drop   = unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
)

// program drops each SYN whose destination is not allowed. Connections inherit the filter, so all
// other segments pass after three instructions.
func program(allowed []netip.Prefix) []unix.SockFilter {
	var four, six []unix.SockFilter
	for _, p := range allowed {
		if p.Addr().Is4() {
			four = append(four, acceptPrefix(p, ipHeader+destination4)...)
		} else {
			six = append(six, acceptPrefix(p, ipHeader+destination6)...)
		}
	}
	return slices.Concat([]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: tcpFlags},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: syn, Jt: 1},
		accept,
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: ipHeader},
		{Code: unix.BPF_ALU | unix.BPF_RSH | unix.BPF_K, K: 4}, // the IP version
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: 4, Jt: 1},
		{Code: unix.BPF_JMP | unix.BPF_JA, K: uint32(len(four) + 1)},
	}, four, []unix.SockFilter{drop}, six, []unix.SockFilter{drop})
}

// acceptPrefix compares an address word by word, and goes on behind its own code if one differs.
func acceptPrefix(p netip.Prefix, offset uint32) (code []unix.SockFilter) {
	address, mask := p.Masked().Addr().AsSlice(), net.CIDRMask(p.Bits(), p.Addr().BitLen())
	words := (p.Bits() + 31) / 32
	for i := range words {
		code = append(code,
			unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset + uint32(4*i)},
			unix.SockFilter{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: binary.BigEndian.Uint32(mask[4*i:])},
			unix.SockFilter{
				Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: binary.BigEndian.Uint32(address[4*i:]),
				Jf: uint8(3*(words-1-i) + 1),
			})
	}
	return append(code, accept)
}

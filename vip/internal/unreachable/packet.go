// Package unreachable handles TCP connection attempts that the guard drops. It either reports them,
// or answers them with ICMP "port unreachable", as a router or a firewall does. A client then fails
// at once, where TCP would wait a second to repeat its SYN.
//
// It sends from the node's own address, answers no ARP, and accepts no connection. So it may go on
// for an address that the node has given up. It drops nothing: that is the guard's work.
package unreachable

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/net/bpf"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// family has what differs between IPv4 and IPv6. Offsets are in bytes.
type family struct {
	network                  string
	etherType                uint16
	protocol, source, length int // where the header has the first two; the length of an address
	headerLength             bpf.Instruction
	kind                     icmp.Type
	code                     int // "port unreachable" (RFC 792, RFC 4443 section 3.1)
}

var families = []family{
	{"ip4:1", 0x0800, 9, 12, 4, bpf.LoadMemShift{}, ipv4.ICMPTypeDestinationUnreachable, 3},
	{"ip6:58", 0x86dd, 6, 8, 16, bpf.LoadConstant{Dst: bpf.RegX, Val: ipv6.HeaderLen}, ipv6.ICMPTypeDestinationUnreachable, 4},
}

// quoted is how much of a packet its answer repeats: both headers, with all options.
const quoted = 120

// filter passes the SYNs for a port that were sent to this node's own link address. Those for the
// next holder may be seen, too, when a switch floods them.
func (f family) filter(port uint16) ([]bpf.RawInstruction, error) {
	const toHost, tcp, targetPort, flags, syn, ack = 0, 6, 2, 13, 0x02, 0x10
	program := []bpf.Instruction{f.headerLength}
	require := func(value uint32, load ...bpf.Instruction) {
		program = append(append(program, load...), bpf.JumpIf{Cond: bpf.JumpEqual, Val: value, SkipTrue: 1}, bpf.RetConstant{})
	}
	require(toHost, bpf.LoadExtension{Num: bpf.ExtType})
	require(tcp, bpf.LoadAbsolute{Off: uint32(f.protocol), Size: 1})
	require(uint32(port), bpf.LoadIndirect{Off: targetPort, Size: 2})
	require(syn, bpf.LoadIndirect{Off: flags, Size: 1}, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: syn | ack})
	return bpf.Assemble(append(program, bpf.RetConstant{Val: quoted}))
}

func (f family) has(a netip.Addr) bool { return a.BitLen() == 8*f.length }

// ends are a packet's addresses. They are invalid if it is too short.
func (f family) ends(packet []byte) (from, to netip.Addr) {
	if len(packet) >= f.source+2*f.length {
		from, _ = netip.AddrFromSlice(packet[f.source:][:f.length])
		to, _ = netip.AddrFromSlice(packet[f.source+f.length:][:f.length])
	}
	return from, to
}

// Attempt is a client's SYN.
type Attempt struct {
	From, To netip.AddrPort
	Sequence uint32
	Local    bool // a program of this node has sent it
}

// attempt decodes a SYN that has passed the filter.
func (f family) attempt(packet []byte) (a Attempt, whole bool) {
	from, to := f.ends(packet)
	start := ipv6.HeaderLen
	if to.Is4() {
		start = int(packet[0]&0xf) * 4
	}
	if !to.IsValid() || len(packet) < start+8 {
		return Attempt{}, false
	}
	tcp, order := packet[start:], binary.BigEndian
	return Attempt{
		From:     netip.AddrPortFrom(from, order.Uint16(tcp)),
		To:       netip.AddrPortFrom(to, order.Uint16(tcp[2:])),
		Sequence: order.Uint32(tcp[4:]),
	}, true
}

// answer is the ICMP message about a packet. For IPv6 the kernel adds the checksum.
func (f family) answer(packet []byte) ([]byte, error) {
	return (&icmp.Message{Type: f.kind, Code: f.code, Body: &icmp.DstUnreach{Data: packet}}).Marshal(nil)
}

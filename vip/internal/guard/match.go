package guard

import (
	"encoding/binary"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/header"
)

const (
	firstRegister  = 1
	secondRegister = 2 // follows the first; together they hold the key of an address on a link
	thirdRegister  = 3

	networkHeader   = expr.PayloadBaseNetworkHeader
	transportHeader = expr.PayloadBaseTransportHeader

	lengthOf4, lengthOf6 = 4, 16 // bytes of an address
	arpRequest           = 1
)

// These are status bits and directions of a tracked connection
// (linux/netfilter/nf_conntrack_common.h, nf_conntrack_tuple_common.h).
const (
	sourceTranslated, targetTranslated = 1 << 4, 1 << 5
	original, reply                    = 0, 1
)

// closed matches if the loaded key is guarded and not live.
func closed(kind sets, key ...expr.Any) []expr.Any {
	return append(key,
		&expr.Lookup{SourceRegister: firstRegister, SetName: kind.guarded.Name, SetID: kind.guarded.ID},
		&expr.Lookup{SourceRegister: firstRegister, SetName: kind.live.Name, SetID: kind.live.ID, Invert: true},
	)
}

// closedField matches if a field of the packet is a guarded address that is not live.
func closedField(kind sets) func(expr.PayloadBase, uint32) []expr.Any {
	return func(base expr.PayloadBase, offset uint32) []expr.Any {
		return closed(kind, load(base, offset, kind.guarded.KeyType.Bytes))
	}
}

// closedFieldOn is closedField for link-local addresses.
func closedFieldOn(direction expr.MetaKey, kind sets) func(expr.PayloadBase, uint32) []expr.Any {
	return func(base expr.PayloadBase, offset uint32) []expr.Any {
		return closed(kind, onLinkOf(direction, base, offset)...)
	}
}

// onLinkOf loads the name of the packet's link, followed by an IPv6 address from the packet.
func onLinkOf(direction expr.MetaKey, base expr.PayloadBase, offset uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: direction, Register: firstRegister},
		&expr.Payload{DestRegister: secondRegister, Base: base, Offset: offset, Len: lengthOf6},
	}
}

func fieldNotIn(all *nftables.Set, base expr.PayloadBase, offset uint32) []expr.Any {
	return []expr.Any{
		load(base, offset, all.KeyType.Bytes),
		&expr.Lookup{SourceRegister: firstRegister, SetName: all.Name, SetID: all.ID, Invert: true},
	}
}

func ip4() []expr.Any { return protocol(unix.NFPROTO_IPV4) }

func ip6() []expr.Any { return protocol(unix.NFPROTO_IPV6) }

func protocol(family byte) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: firstRegister},
		equal([]byte{family}),
	}
}

// carries compares the packet's transport protocol.
func carries(op expr.CmpOp, protocol byte) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: firstRegister},
		&expr.Cmp{Op: op, Register: firstRegister, Data: []byte{protocol}},
	}
}

// local matches packets whose destination is an address of this node.
func local() []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: firstRegister, ResultADDRTYPE: true, FlagDADDR: true},
		equal(binary.NativeEndian.AppendUint32(nil, unix.RTN_LOCAL)),
	}
}

func arpRequests() []expr.Any {
	return []expr.Any{
		load(networkHeader, header.ARPOperation, 2),
		equal([]byte{0, arpRequest}),
	}
}

// translated compares some bits of a connection's status with zero.
func translated(op expr.CmpOp, bits uint32) []expr.Any {
	return trackedBits(expr.CtKeySTATUS, op, bits)
}

func trackedBits(key expr.CtKey, op expr.CmpOp, bits uint32) []expr.Any {
	return []expr.Any{
		&expr.Ct{Register: firstRegister, Key: key},
		&expr.Bitwise{
			SourceRegister: firstRegister, DestRegister: firstRegister, Len: 4,
			Mask: binary.NativeEndian.AppendUint32(nil, bits), Xor: make([]byte, 4),
		},
		&expr.Cmp{Op: op, Register: firstRegister, Data: make([]byte, 4)},
	}
}

// addressedTo matches packets with this destination.
func addressedTo(a netip.Addr) []expr.Any {
	if a.Is4() {
		return append(ip4(), load(networkHeader, header.IP4Target, lengthOf4), equal(a.AsSlice()))
	}
	return append(ip6(), load(networkHeader, header.IP6Target, lengthOf6), equal(a.AsSlice()))
}

// constant replaces a loaded address, because nft has no syntax to look up a constant.
func constant(a netip.Addr) expr.Any {
	with := a.AsSlice()
	return &expr.Bitwise{SourceRegister: firstRegister, DestRegister: firstRegister, Len: uint32(len(with)), Mask: make([]byte, len(with)), Xor: with}
}

// tcpPort matches TCP segments that have a port at this offset.
func tcpPort(offset uint32, port uint16) []expr.Any {
	return append(carries(expr.CmpOpEq, unix.IPPROTO_TCP),
		load(transportHeader, offset, 2), equal(binary.BigEndian.AppendUint16(nil, port)))
}

// tcpBits compares some bits of one byte of the TCP header.
func tcpBits(offset uint32, mask byte, op expr.CmpOp, value byte) []expr.Any {
	return []expr.Any{
		load(transportHeader, offset, 1),
		&expr.Bitwise{SourceRegister: firstRegister, DestRegister: firstRegister, Len: 1, Mask: []byte{mask}, Xor: []byte{0}},
		&expr.Cmp{Op: op, Register: firstRegister, Data: []byte{value}},
	}
}

func packetLength(bytes uint32) []expr.Any {
	return []expr.Any{&expr.Meta{Key: expr.MetaKeyLEN, Register: firstRegister}, equal(binary.NativeEndian.AppendUint32(nil, bytes))}
}

func load(base expr.PayloadBase, offset, length uint32) expr.Any {
	return &expr.Payload{DestRegister: firstRegister, Base: base, Offset: offset, Len: length}
}

func equal(data []byte) expr.Any {
	return &expr.Cmp{Op: expr.CmpOpEq, Register: firstRegister, Data: data}
}

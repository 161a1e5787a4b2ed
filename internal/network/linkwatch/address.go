package linkwatch

import (
	"encoding/binary"
	"math"
	"net/netip"

	"github.com/mdlayher/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Address is an IP address on a link.
type Address struct {
	Index int
	IP    netip.Addr
}

// IsAboutAddress reports whether an event says that an address was added, changed or deleted.
func IsAboutAddress(event netlink.Message) bool {
	return event.Header.Type == unix.RTM_NEWADDR || event.Header.Type == unix.RTM_DELADDR
}

// ParseAddress reads the body of a message about an address. A malformed one gives the zero value.
func ParseAddress(body []byte) Address {
	if len(body) < unix.SizeofIfAddrmsg {
		return Address{}
	}
	attributes, err := netlink.NewAttributeDecoder(body[unix.SizeofIfAddrmsg:])
	if err != nil {
		return Address{}
	}
	a := Address{Index: int(binary.NativeEndian.Uint32(body[4:]))}
	for attributes.Next() {
		// Beside IFA_LOCAL, IFA_ADDRESS is the peer's.
		if kind := attributes.Type(); kind == unix.IFA_LOCAL || kind == unix.IFA_ADDRESS && !a.IP.IsValid() {
			a.IP, _ = netip.AddrFromSlice(attributes.Bytes())
		}
	}
	return a
}

// IgnoreAddressesFrom makes the kernel drop the address events that a netlink port caused. They
// would wake the daemon once for each address.
func (w *Watcher) IgnoreAddressesFrom(port uint32) error {
	const portAt = 12 // in struct nlmsghdr; a filter reads it as big-endian
	own := binary.BigEndian.Uint32(binary.NativeEndian.AppendUint32(nil, port))
	filter, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 4, Size: 2}, // the type
		bpf.JumpIf{Val: asLoaded(unix.RTM_NEWADDR), SkipTrue: 1},
		bpf.JumpIf{Val: asLoaded(unix.RTM_DELADDR), SkipFalse: 3},
		bpf.LoadAbsolute{Off: portAt, Size: 4},
		bpf.JumpIf{Val: own, SkipFalse: 1},
		bpf.RetConstant{Val: 0},
		bpf.RetConstant{Val: math.MaxUint32},
	})
	if err != nil {
		return err
	}
	return w.conn.SetBPF(filter)
}

// asLoaded returns a message type as a filter loads it, in big-endian order.
func asLoaded(kind uint16) uint32 {
	return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, kind)))
}

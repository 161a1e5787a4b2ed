package conn

import (
	"encoding/binary"
	"net"
	"net/netip"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// addressesOf are the interface's, in the kernel's order: primary ones of IPv4 first. The standard
// library would read all addresses of the machine, for each of its links.
func addressesOf(ifi *net.Interface) (out []netip.Addr, _ error) {
	c, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	_ = c.SetOption(netlink.GetStrictCheck, true) // before Linux 4.20 the other links' come, too
	replies, err := c.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.RTM_GETADDR, Flags: netlink.Request | netlink.Dump},
		Data:   binary.NativeEndian.AppendUint32(make([]byte, 4), uint32(ifi.Index)), // struct ifaddrmsg
	})
	for _, r := range replies {
		if len(r.Data) < unix.SizeofIfAddrmsg || binary.NativeEndian.Uint32(r.Data[4:]) != uint32(ifi.Index) {
			continue
		}
		attributes, err := netlink.NewAttributeDecoder(r.Data[unix.SizeofIfAddrmsg:])
		if err != nil {
			return nil, err
		}
		var ip netip.Addr
		for attributes.Next() { // where there are both, IFA_ADDRESS is the peer's
			if kind := attributes.Type(); kind == unix.IFA_LOCAL || kind == unix.IFA_ADDRESS && !ip.IsValid() {
				ip, _ = netip.AddrFromSlice(attributes.Bytes())
			}
		}
		if ip.IsValid() {
			out = append(out, ip.Unmap())
		}
	}
	return out, err
}

package neighbour

import (
	"net"
	"net/netip"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/rtnl"
)

var (
	broadcastMAC = net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	zeroMAC      = net.HardwareAddr{0, 0, 0, 0, 0, 0}
	allNodes     = netip.MustParseAddr("ff02::1")
)

// Announcement returns the frames that announce an address on an Ethernet link. IPv4 gets an ARP
// request and a reply, because some hosts accept only one of them (RFC 5227 section 3). IPv6 gets
// an unsolicited neighbour advertisement that overrides (RFC 4861 section 7.2.6).
func Announcement(conn *rtnl.Conn, addr netip.Addr, on rtnl.Link) ([][]byte, error) {
	from := on.MAC
	if addr.Is6() {
		router, err := conn.ForwardsIPv6(on.Index)
		if err != nil {
			return nil, err
		}
		frame, err := advertise(addr, from, router)
		return [][]byte{frame}, err
	}
	request, err := gratuitous(arp.OperationRequest, addr, from, zeroMAC)
	if err != nil {
		return nil, err
	}
	reply, err := gratuitous(arp.OperationReply, addr, from, broadcastMAC)
	return [][]byte{request, reply}, err
}

// gratuitous builds an ARP frame with the address as both sender and target.
func gratuitous(op arp.Operation, addr netip.Addr, from, target net.HardwareAddr) ([]byte, error) {
	packet, err := arp.NewPacket(op, from, addr, target, addr)
	if err != nil {
		return nil, err
	}
	body, err := packet.MarshalBinary()
	if err != nil {
		return nil, err
	}
	return ethernet(broadcastMAC, from, unix.ETH_P_ARP, body), nil
}

// advertise builds an unsolicited neighbour advertisement to all nodes. Its router flag must agree
// with the kernel's own replies, because neighbours stop routing through a node that clears it (RFC
// 4861 section 7.2.5).
func advertise(addr netip.Addr, from net.HardwareAddr, router bool) ([]byte, error) {
	return discovery(&ndp.NeighborAdvertisement{
		Router:        router,
		Override:      true,
		TargetAddress: addr,
		Options:       []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: from}},
	}, from, addr, allNodes)
}

// probeFrame builds an ARP probe or a neighbour solicitation. It has no sender address, so
// neighbours learn nothing from it.
func probeFrame(addr netip.Addr, from net.HardwareAddr) ([]byte, error) {
	if addr.Is4() {
		packet, err := arp.NewPacket(arp.OperationRequest, from, netip.IPv4Unspecified(), zeroMAC, addr)
		if err != nil {
			return nil, err
		}
		body, err := packet.MarshalBinary()
		return ethernet(broadcastMAC, from, unix.ETH_P_ARP, body), err
	}
	group, err := ndp.SolicitedNodeMulticast(addr)
	if err != nil {
		return nil, err
	}
	return discovery(&ndp.NeighborSolicitation{TargetAddress: addr}, from, netip.IPv6Unspecified(), group)
}

// discovery builds the frame for a neighbour discovery message to a multicast group.
func discovery(m ndp.Message, mac net.HardwareAddr, from, to netip.Addr) ([]byte, error) {
	body, err := ndp.MarshalMessageChecksum(m, from, to)
	if err != nil {
		return nil, err
	}
	header := []byte{6 << 4, 0, 0, 0, 0, 0, unix.IPPROTO_ICMPV6, hopLimit} // RFC 8200 §3
	header[4], header[5] = byte(len(body)>>8), byte(len(body))
	header = append(append(header, from.AsSlice()...), to.AsSlice()...)
	group := to.As16()
	link := append(net.HardwareAddr{0x33, 0x33}, group[12:]...) // RFC 2464 §7
	return ethernet(link, mac, unix.ETH_P_IPV6, append(header, body...)), nil
}

// hopLimit proves that no router has forwarded a message (RFC 4861 section 7.1).
const hopLimit = 255

func ethernet(to, from net.HardwareAddr, kind uint16, body []byte) []byte {
	frame := append(append([]byte{}, to...), from...)
	frame = append(frame, byte(kind>>8), byte(kind))
	return append(frame, body...)
}

// readARP returns the sender's address and MAC from an ARP packet.
func readARP(packet []byte) (addr netip.Addr, mac net.HardwareAddr, ok bool) {
	var p arp.Packet
	if err := p.UnmarshalBinary(packet); err != nil || p.ProtocolType != unix.ETH_P_IP || len(p.SenderHardwareAddr) != len(broadcastMAC) {
		return netip.Addr{}, nil, false
	}
	return p.SenderIP, p.SenderHardwareAddr, p.SenderIP.Is4() && !p.SenderIP.IsUnspecified()
}

// readAdvertisement returns the target's address and MAC from a neighbour advertisement. It rejects
// one that does not override. That comes from a proxy, or is for an anycast address, which many
// hosts may have (RFC 4861 sections 7.2.7 and 7.2.8).
func readAdvertisement(message []byte) (addr netip.Addr, mac net.HardwareAddr, ok bool) {
	m, err := ndp.ParseMessage(message)
	na, is := m.(*ndp.NeighborAdvertisement)
	if err != nil || !is || !na.Override {
		return netip.Addr{}, nil, false
	}
	for _, o := range na.Options {
		if l, is := o.(*ndp.LinkLayerAddress); is && l.Direction == ndp.Target && len(l.Addr) == len(broadcastMAC) {
			return na.TargetAddress, l.Addr, true
		}
	}
	return netip.Addr{}, nil, false
}

// Package header describes the headers of IP, ARP, ICMPv6 and TCP for the packages that match or
// build packets. It sends and receives nothing.
package header

import (
	"encoding/binary"
	"net/netip"
)

// These are the offsets of fields within their header, in bytes.
const (
	IP4Source, IP4Target = 12, 16
	IP4Checksum          = 10
	IP6Source, IP6Target = 8, 24

	NDTarget = 8 // RFC 4861 sections 4.3 and 4.4

	ARPOperation, ARPSender, ARPTarget = 6, 14, 24 // RFC 826, for Ethernet and IPv4

	TCPSourcePort, TCPTargetPort         = 0, 2 // RFC 9293 section 3.1
	TCPSequence, TCPAcknowledgement      = 4, 8
	TCPDataOffset, TCPFlags, TCPChecksum = 12, 13, 16
)

// These are the lengths of headers, in bytes.
const (
	IP4Length, IP6Length               = 20, 40
	TCPLength, TCPLengthWithTimestamps = 20, 32
)

// These are flags of TCP.
const FIN, SYN, RST, ACK = 0x01, 0x02, 0x04, 0x10

// CancelRequest is the code of PostgreSQL's cancel request, which follows the message's length.
const CancelRequest = 80877102

// These are the ICMPv6 types of neighbour discovery.
const NeighbourSolicit, NeighbourAdvertise = 135, 136

// DummyAddress is an IPv4 address that no host has (RFC 7600).
var DummyAddress = netip.MustParseAddr("192.0.0.8")

// Checksum returns the Internet checksum (RFC 1071) of an even number of bytes.
func Checksum(b []byte) uint16 {
	var sum uint32
	for ; len(b) > 0; b = b[2:] {
		sum += uint32(binary.BigEndian.Uint16(b))
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}

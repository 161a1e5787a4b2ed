package health

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"
)

// Ping is good while a machine answers pings: the gateway, to whom a node that the network has lost can't talk.
type Ping struct {
	Address   netip.Addr
	Interface string // of a link-local address; may be empty with others
}

// The messages of ICMP (RFC 792) and ICMPv6 (RFC 4443).
const (
	echo4, echoReply4 = 8, 0
	echo6, echoReply6 = 128, 129
	echoHeader        = 8 // type, code, checksum, identifier, number
)

// pingAgain is after how long a ping that was lost is repeated, within one question.
const pingAgain = 300 * time.Millisecond

func (p Ping) Probe(ctx context.Context) error {
	network, echo, reply := "ip4:icmp", byte(echo4), byte(echoReply4)
	if p.Address.Is6() {
		network, echo, reply = "ip6:ipv6-icmp", echo6, echoReply6
	}
	c, err := (&net.ListenConfig{}).ListenPacket(ctx, network, "")
	if err != nil {
		return fmt.Errorf("ping: %w", err)
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { c.SetReadDeadline(time.Now()) })
	defer stop()
	to := &net.IPAddr{IP: p.Address.AsSlice(), Zone: p.Interface}
	message := make([]byte, echoHeader+8)
	message[0] = echo
	binary.BigEndian.PutUint64(message[echoHeader:], rand.Uint64()) // nobody else's answer has it
	if p.Address.Is4() {                                            // of ICMPv6 the kernel knows the checksum
		binary.BigEndian.PutUint16(message[2:], checksum(message))
	}
	answer := make([]byte, 1500)
	for ctx.Err() == nil {
		if _, err := c.WriteTo(message, to); err != nil {
			return no("ping %v: %v", p.Address, err) // there is no way to it
		}
		for again := time.Now().Add(pingAgain); time.Now().Before(again) && ctx.Err() == nil; {
			c.SetReadDeadline(again)
			if ctx.Err() != nil {
				break
			}
			n, _, err := c.ReadFrom(answer)
			if err == nil && n >= len(message) && answer[0] == reply && string(answer[echoHeader:len(message)]) == string(message[echoHeader:]) {
				return nil
			}
		}
	}
	return no("%v is not responding to ping", p.Address)
}

// checksum is that of RFC 1071.
func checksum(b []byte) uint16 {
	var sum uint32
	for ; len(b) > 1; b = b[2:] {
		sum += uint32(binary.BigEndian.Uint16(b))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

// Package balance decides what the kernel's load balancer (IPVS) should contain: which real
// servers get connections, when the sorry server replaces them, and when a removed server has
// drained.
//
// It is pure. Package ipvs talks to the kernel, and daemon/balance/director runs the checks and applies
// the changes. None of them decides who answers for an address: every member has the table, and
// the guard of package vip lets packets reach it only while the node has a permit.
package balance

import (
	"fmt"
	"net/netip"
	"time"
)

// Key identifies a service in the kernel: by protocol and address, or by firewall mark.
type Key struct {
	Protocol string         `json:"Protocol"` // tcp, udp or sctp; empty with a mark
	Address  netip.AddrPort `json:"Address"`  // port 0 means every port
	Mark     uint32         `json:"Mark"`
	IPv6     bool           `json:"IPv6"`
}

func (k Key) String() string {
	switch {
	case k.Mark == 0:
		return k.Protocol + " " + k.Address.String()
	case k.IPv6:
		return fmt.Sprintf("mark %d ipv6", k.Mark)
	}
	return fmt.Sprintf("mark %d", k.Mark)
}

// Scheduling is how a service chooses a real server.
type Scheduling struct {
	Scheduler   string
	Flags       [3]bool       // the scheduler's own options
	OnePacket   bool          // every UDP datagram is scheduled by itself
	Persistence time.Duration // whole seconds; 0: none
	HostBits    int           // low bits of a client's address that persistence ignores
}

// The forwarding methods.
const (
	NAT    = "nat"
	Direct = "direct"
	Tunnel = "tunnel"
)

// Forwarding is how packets reach a real server. Only a tunnel has more than a method.
type Forwarding struct {
	Method        string
	Encapsulation string // ipip, gue or gre
	Port          uint16 // of gue
	Checksum      string // none, full or remote
}

// Destination is a real server as the kernel is configured with it.
type Destination struct {
	Address    netip.AddrPort
	Forwarding Forwarding
	Weight     int
	// At Max connections the server gets no new ones, until it has fewer than Resume.
	Max, Resume int
}

// in returns the destination with the port that it has in a service. Only NAT can change a port.
func (d Destination) in(k Key) Destination {
	if d.Forwarding.Method != NAT || d.Address.Port() == 0 {
		d.Address = netip.AddrPortFrom(d.Address.Addr(), k.Address.Port())
	}
	return d
}

// Entry is a destination in the kernel, with its counters.
type Entry struct {
	Destination
	Active, Inactive               int // connections now
	Connections, BytesIn, BytesOut uint64
}

// Service is a service in the kernel.
type Service struct {
	Scheduling
	Entries []Entry
}

func (s Service) entry(address netip.AddrPort) (Entry, bool) {
	for _, e := range s.Entries {
		if e.Address == address {
			return e, true
		}
	}
	return Entry{}, false
}

// Table is the kernel's services.
type Table map[Key]Service

// Verb is the kind of a [Change].
type Verb string

// The changes that the kernel's table takes.
const (
	AddService    Verb = "add service"
	UpdateService Verb = "update service"
	RemoveService Verb = "remove service"
	AddServer     Verb = "add server"
	UpdateServer  Verb = "update server"
	RemoveServer  Verb = "remove server"
)

// Change is one call to the kernel.
type Change struct {
	Verb        Verb
	Key         Key
	Scheduling  Scheduling  // of a service that is added or updated
	Destination Destination // of the verbs about a server
}

func (c Change) String() string {
	switch c.Verb {
	case AddService, UpdateService:
		return fmt.Sprintf("%v: %s with scheduler %s", c.Key, c.Verb, c.Scheduling.Scheduler)
	case AddServer, UpdateServer:
		return fmt.Sprintf("%v: %s %v with weight %d", c.Key, c.Verb, c.Destination.Address, c.Destination.Weight)
	case RemoveServer:
		return fmt.Sprintf("%v: %s %v", c.Key, c.Verb, c.Destination.Address)
	}
	return fmt.Sprintf("%v: %s", c.Key, c.Verb)
}

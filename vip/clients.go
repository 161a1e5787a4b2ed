package vip

import "net/netip"

// Connection is a TCP connection to a VIP.
type Connection struct {
	Local, Remote netip.AddrPort
	// SYN is the sequence number of a connection attempt that has got no reply. It is 0 for a
	// connection that was established.
	SYN uint32
}

// ClientObserver learns when clients need a tickle; see [Clients.Tickle]. Its methods must not block.
type ClientObserver interface {
	// Announced is called once after addresses have come up, when they have been announced.
	Announced(addrs []netip.Addr)
	// Waiting is called for each connection attempt that [ServerPort.Suspend] makes wait.
	Waiting(Connection)
	// Stranded is asked just before a permit expires. It reports whether the next holder can't learn
	// of a connection, which is then reset while the guard still lets the reset pass.
	Stranded(Connection) bool
}

// Suspension says which new connections [ServerPort.Suspend] stops, beyond those at the VIPs.
type Suspension struct {
	// NodePort also refuses new connections at the group's node port.
	NodePort bool
	// ExceptLocal lets this node's own programs connect.
	ExceptLocal bool
}

// Package screen has the values by which a database's keeper tells the guard which connections a hold
// spares, and which requests must wait for the keeper's check. Package vip enforces them, and
// database/internal/hold decides them. This package does neither.
package screen

import "net/netip"

// Rules apply to one TCP port of the node, on all its addresses. The zero value stops no request,
// and exempts no connection. Connections are named by their remote end.
type Rules struct {
	// Cancels stops PostgreSQL's unencrypted cancel requests.
	Cancels bool
	// NewConnections stops all that a new connection sends in its first seconds.
	NewConnections bool
	// Logins exempts a new connection from the hold for a few seconds, and stops all that it sends
	// meanwhile. So it can log in, but run no statement unnoticed.
	Logins bool
	// LoggingIn are older connections to which Logins applies from now on.
	LoggingIn []netip.AddrPort
	// Exempt are replication and solevip's own connections. Nothing of theirs is held or stopped.
	Exempt []netip.AddrPort
}

// Active reports whether the rules stop any request.
func (r Rules) Active() bool { return r.Cancels || r.NewConnections || r.Logins }

// Request is a TCP segment that the guard has stopped on its way to the server. If it is forgotten,
// the client sends it again.
type Request struct {
	From, To netip.AddrPort
	Link     int // the index of the interface on which it arrived
	Sequence uint32
	Segment  []byte // with its header; nil if it was too long to be copied
	Cancel   bool   // it is PostgreSQL's cancel request
	// Login is set by the keeper if the connection is no client's session yet. Otherwise its
	// exemption ends before the request passes.
	Login bool
}

// Connection is a connection to the port that the server has accepted, and not yet closed.
type Connection struct {
	From netip.AddrPort
	Own  bool // this process has made it, as for a health check
}

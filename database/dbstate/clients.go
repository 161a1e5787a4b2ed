package dbstate

import "net/netip"

// Client is one way in which an application reaches the primary at a VIP or a node port. It has no
// password, and reaches the ledger only in the text of a failed rehearsal. A session that ends too soon
// for the server to show it leaves only its address, so User and Database may be empty.
type Client struct {
	Addr netip.Addr `json:"addr"`
	// Local is where the server gets its connections: a VIP, or the private address of a node port.
	Local    netip.AddrPort `json:"local"`
	User     string         `json:"user,omitempty"`
	Database string         `json:"database,omitempty"`
	TLS      bool           `json:"tls,omitempty"`
	// Name is the host name by which the primary knows Addr, or "".
	Name string `json:"name,omitempty"`
	// Terms say how the primary admits this client, in a form that only its driver reads. The primary's
	// rehearsal may set them, and the replicas' rehearsals then get them. They hold no secret.
	Terms string `json:"-"`
	// RoutedByGroup says that a takeover on this node brings a route or a rule for Addr with it.
	RoutedByGroup bool `json:"-"`
}

// Census is what a server shows of its clients at one moment. Each [Client] in it has only the
// fields that the server knows, and never Local.
type Census struct {
	// Sessions are the TCP connections whose login has succeeded.
	Sessions []ClientSession
	// Logins counts the successful logins, by whatever the server tells apart. It leaves out
	// solevip's own as far as possible, and is empty if the server has no such counters.
	Logins map[Client]int64
	// Refusals counts the connections that ended without a login. It is 0 without such a counter.
	Refusals int64
}

// ClientSession is one session of a [Census].
type ClientSession struct {
	Client
	Port uint16 // at the client
	// Exempt says that it replicates, or has logged in with one of solevip's accounts.
	Exempt bool
}

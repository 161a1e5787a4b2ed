package dbstate

import "net/netip"

// Client is one way in which an application reaches the primary at a VIP or a node port. It has no
// password, and never reaches the ledger. A session that ends too soon for the server to show it
// leaves only its address, so User and Database may be empty.
type Client struct {
	Addr netip.Addr `json:"addr"`
	// Local is the address and the port to which it connects.
	Local    netip.AddrPort `json:"local"`
	User     string         `json:"user,omitempty"`
	Database string         `json:"database,omitempty"`
	TLS      bool           `json:"tls,omitempty"`
	// Name is the host name by which the primary knows Addr, or "".
	Name string `json:"name,omitempty"`
	// RoutedByGroup says that a takeover on this node brings a route or a rule for Addr with it.
	RoutedByGroup bool `json:"-"`
}

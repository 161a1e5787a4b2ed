package dbstate

import "net/netip"

// Session is a TCP connection that has logged in at a server.
type Session struct {
	// Addr and Port are the remote end. Addr is invalid if the server shows a name or somebody
	// else's address. Port is 0 if it can't be trusted.
	Addr netip.Addr
	Port uint16
	// Exempt says that it replicates, or has logged in with one of solevip's accounts.
	Exempt bool
	// Running says that its client waits for a reply.
	Running bool
	// Writes says that its running statement may commit, and that a cancel could end that wait.
	Writes bool
}

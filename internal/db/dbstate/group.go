package dbstate

import "net/netip"

// Peer is another node's server.
type Peer struct {
	Node    string
	Address netip.AddrPort
}

// Expected is what the ledger says of a server's place in its group.
type Expected struct {
	// Partner is set on the primary: the only replica whose acknowledgement may end a commit. It is
	// zero while the ledger names none; Pair then names the next one.
	Partner Peer
	// Members are the servers of all other members.
	Members []Peer
	// Fork is set if the primary took over as a synchronous standby: the [State.Position] at which it did. The
	// partner confirmed nothing that others have from the former primary beyond that.
	Fork string
}

// Heartbeat is the row that the primary commits about once a second.
type Heartbeat struct {
	// Data identifies the database that all copies are copies of: up to 32 letters and digits.
	Data string
	// Number grows with each heartbeat, whichever node writes.
	Number uint64
}

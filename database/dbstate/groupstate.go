package dbstate

import (
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// GroupState is a group's state, as this node knows it from the ledger.
type GroupState struct {
	Self  string // this node
	Group string // its name in the ledger, which may differ from the configured one during a rename
	Epoch uint64 // of this node's lease; 0 without one
	Data  arbiter.Data
	// Holds says that the primary has the VIP up, as far as is known.
	Holds bool
	// Up says that the holder has reported its addresses as up.
	Up bool
	// DismissedEpoch is the one in which an operator has asked not to wait for the clients, or 0.
	DismissedEpoch uint64
	// Members are the nodes that may hold the group, first choice first.
	Members []Member
	// Wanted is the member that a switchover needs as the synchronous standby, or "".
	Wanted string
	// CheckRequests has a number for each node that grows when a planned move needs a new check.
	CheckRequests map[string]uint64
	// JobRequests has a number for each node that grows when a planned step needs the running jobs.
	JobRequests map[string]uint64
	// Taken says that another node has claimed the group.
	Taken bool
	// HandedOver says that the previous holder released the group on purpose.
	HandedOver bool
	// Maintenance says that maintenance is on: servers are only started or reconfigured to complete a move.
	Maintenance bool
	// Heartbeat is the newest one that a primary has reported.
	Heartbeat arbiter.Heartbeat
	// Sealed says that the ledger accepts no new standby, and no change of the trusted copies.
	Sealed bool
	// CutOff says that the ledger doesn't answer this node, so all of the above may be old. Failsafe
	// says that this has outlasted the lease, and the node holds its groups by promises.
	CutOff, Failsafe bool
}

// Member is one node that may hold the group.
type Member struct {
	Peer
	RunID string // the [State.RunID] of its server; "" while that is down
	Alive bool
	// Report is what it last said of its server. Fresh says that the report is recent.
	Report arbiter.Served
	Fresh  bool
	// Ineligible says why the member can't take the group even with complete data, or is "".
	Ineligible string
	// Unready says why it would take the group and serve nobody, or is "". Only a primary that has a
	// choice of standbys learns that.
	Unready string
	// Outdated says that Report may be from before an outage of the ledger, on its side or on this one.
	// Promised says that it still asks this node for promises, so its daemon runs.
	Outdated, Promised bool
	// OutOfService says that an operator is the cause of Ineligible.
	OutOfService bool
	// Async says that the configuration keeps it from becoming the synchronous standby.
	Async bool
}

// Peer is another node's server.
type Peer struct {
	Node    string
	Address netip.AddrPort
}

// Expected is what the ledger says of a server's place in its group.
type Expected struct {
	// Standby is set on the primary: the only replica whose acknowledgement may end a commit. It is
	// zero while the ledger names none; EnableSync then names the next one.
	Standby Peer
	// Members are the servers of all other members.
	Members []Peer
	// MayAcknowledge is set on the primary of three or more members: those that are not known to be
	// asynchronous. Where any replica's acknowledgement counts, EnableSync shuts them out, except
	// for its standby. Such a member is let in again when it has left this list, or the ledger has
	// no standby.
	MayAcknowledge []Peer
	// Fork is the [State.Position] at which the primary took over as the standby, if it did. It
	// acknowledged no commit of the previous primary beyond that.
	Fork string
	// Promotions are the positions at which the last standbys were promoted, newest first.
	Promotions []string
	// HandedOver says that this node has the group from a primary that released it on purpose.
	HandedOver bool
	// Deposed says that this is a former primary. It lets no member in before it becomes a replica.
	Deposed bool
	// Unfenced says that the standby may take over while the primary still has power.
	Unfenced bool
	// AloneAfter is the group's alone_after, or 0 for never. If commits don't wait yet after that
	// long, the driver's Promote leaves the server read-only, and returns database.ErrNotInForce.
	AloneAfter time.Duration
}

// MayBeDeposed reports whether a replica's source may be a former primary that still runs.
func (e Expected) MayBeDeposed(source netip.AddrPort, primary Peer) bool {
	return e.Unfenced && source != primary.Address && slices.ContainsFunc(e.Members, func(m Peer) bool { return m.Address == source })
}

// Heartbeat is the row that the primary commits about once a second.
type Heartbeat struct {
	// Data identifies the database that all copies are copies of: up to 32 letters and digits.
	Data string
	// Number grows with each heartbeat, whichever node writes.
	Number uint64
}

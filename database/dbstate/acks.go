package dbstate

import "net/netip"

// Acks is what a driver observed about the acknowledgements of a primary's commits. It has facts
// only. Package syncset remembers them, and decides what follows.
type Acks struct {
	// Process identifies this run of the server. The marks below start over when it changes.
	Process string

	// Foreign describes a replica that acknowledges commits and must not, such as "the replica at
	// 10.0.0.9". It is "" if there is none.
	Foreign string
	// Impersonates says that the foreign replica streams under the standby's name, while no member
	// streams at all.
	Impersonates bool
	// Displaces says that on this kind of server a foreign replica can take over the standby's
	// connection, so that the standby stops receiving.
	Displaces bool
	// Unidentified says that a replica acknowledges which the driver hasn't identified yet.
	Unidentified bool

	// The marks are 0 until their event has happened, and change each time that it does.
	Evicted      uint64 // a foreign replica has lost the ability to acknowledge, by any method
	Interrupted  uint64 // a commit's wait was cut short, for example by KILL QUERY
	Asynchronous uint64 // transactions committed while synchronous replication was off
	Received     uint64 // an acknowledgement arrived; only needed with Interrupted

	// Stuck says that a commit has waited for half a second without any acknowledgement, on a kind
	// of server that can lose one.
	Stuck bool
	// HeartbeatBlocksLock says that only solevip's heartbeat waits, and a session's lock waits for it.
	HeartbeatBlocksLock bool
	// StillWaiting says that commits wait although synchronous replication is switched off.
	StillWaiting bool
}

// Task is an action of the upkeep lane. It changes a server, but never its role. Tasks run beside
// each other, beside a role change that is blocked, and during maintenance.
type Task string

// Package syncset decides on these tasks. The driver checks each condition again before it acts.
const (
	// Evict identifies the replicas that acknowledge, and takes that ability from the foreign ones.
	Evict Task = "evict"
	// Confirm succeeds once the standby has received all that was logged before the task began.
	Confirm Task = "confirm"
	// ReleaseCommits ends the wait of commits that the standby itself reports as received.
	ReleaseCommits Task = "release-commits"
	// ReleaseHeartbeat ends the wait of solevip's heartbeat, if no client's commit waits.
	ReleaseHeartbeat Task = "release-heartbeat"
	// CancelWaits ends the waits that have outlasted synchronous replication.
	CancelWaits Task = "cancel-waits"
)

// Drivers list these tasks in [State.Due].
const (
	// UnlockAccounts undoes the evictions that may also keep a member out.
	UnlockAccounts Task = "unlock-accounts"
	// LetMembersIn unlocks the accounts of members that were shut out when a standby was added.
	LetMembersIn Task = "let-members-in"
	// RecordEvents records which scheduled events the primary runs.
	RecordEvents Task = "record-events"
	// AcceptOffers takes over the harmless errant transactions that a replica has offered.
	AcceptOffers Task = "accept-offers"
	// SyncSubscriptions makes the logical replication into a primary wait for the standby.
	SyncSubscriptions Task = "sync-subscriptions"
	// SyncSlots keeps the users' replication slots the same on all members. It also runs on a replica.
	SyncSlots Task = "sync-slots"
	// EndOwnSessions disconnects solevip from a server whose shutdown waits for nobody else.
	EndOwnSessions Task = "end-own-sessions"
)

// Backlog says who waits for the standby on a primary, and whether the log is on its way there.
type Backlog struct {
	// Waiters are all sessions that may be committing, unless the list is Incomplete.
	Waiters    []Waiter
	Incomplete bool
	// Ended changes whenever a transaction ends. It is "" on a server that counts cancelled waits.
	Ended   string
	Streams []Stream
}

// Waiter is a session whose commit may be waiting.
type Waiter struct {
	Port uint16 // of the client; 0 without TCP
	// Position is what the standby must confirm. A wait that ends earlier was cancelled. It is 0 on
	// a server that counts cancelled waits, and for a statement that has yet to commit.
	Position uint64
}

// Stream is the TCP connection on which a member receives the log.
type Stream struct {
	To        netip.AddrPort
	Delivered uint64 // bytes that the member's kernel has acknowledged
	Queued    uint32 // bytes that it has yet to acknowledge
}

package api

// DatabaseRole is a member's role according to the ledger, whether or not its server runs.
type DatabaseRole string

// The roles.
const (
	RolePrimary     DatabaseRole = "primary"
	RoleSyncStandby DatabaseRole = "sync-standby"
	RoleReplica     DatabaseRole = "replica"
)

// RoleOf is "" for a detached member, and before a primary is chosen.
func (d *Database) RoleOf(n DatabaseNode) DatabaseRole {
	switch {
	case d.Primary == "" || n.Detached:
		return ""
	case n.Node == d.Primary:
		return RolePrimary
	case n.Node == d.Standby:
		return RoleSyncStandby
	}
	return RoleReplica
}

// DatabaseState is what a member's database server is doing. Later releases may add states.
type DatabaseState string

// The states.
const (
	DatabaseRunning       DatabaseState = "running"
	DatabaseReadOnly      DatabaseState = "read-only" // a primary that is not promoted
	DatabaseWritable      DatabaseState = "writable"  // although it is not the primary
	DatabaseStreaming     DatabaseState = "streaming"
	DatabaseDelayed       DatabaseState = "delayed" // it connects when its delay has passed
	DatabaseNotReplaying  DatabaseState = "not-replaying"
	DatabaseDisconnected  DatabaseState = "disconnected" // from the primary
	DatabaseDiverged      DatabaseState = "diverged"     // it has errant transactions
	DatabaseNotSetUp      DatabaseState = "not-set-up"
	DatabaseRebuilding    DatabaseState = "rebuilding" // by a base backup, a restore or a rewind
	DatabaseStarting      DatabaseState = "starting"
	DatabaseStopped       DatabaseState = "stopped" // by an operator
	DatabaseDown          DatabaseState = "down"
	DatabaseNotResponding DatabaseState = "not-responding" // although its process runs
	DatabaseRefusing      DatabaseState = "refusing"       // every new client; old sessions may go on
	DatabaseLoginRefused  DatabaseState = "login-refused"  // solevip's own; clients may be served
	DatabasePoweredOff    DatabaseState = "powered-off"
	DatabaseUnknown       DatabaseState = "unknown" // there is no fresh report
)

// IsHealthyReplica reports whether a replica in this state follows the primary.
func (s DatabaseState) IsHealthyReplica() bool { return s == DatabaseStreaming || s == DatabaseDelayed }

// Replication is a member's position and lag. Unknown and stale values are left out.
type Replication struct {
	// LagMS and LagBytes say how far a replica's replay is behind the primary.
	LagMS    *int64  `json:"lag_ms,omitempty"`
	LagBytes *uint64 `json:"lag_bytes,omitempty"`
	// Timeline and LSN are PostgreSQL's: flushed on the primary, and replayed on a replica.
	Timeline uint32 `json:"timeline,omitempty"`
	LSN      string `json:"lsn,omitempty"`
	// GTID is MariaDB's position, or the primary's part of MySQL's gtid_executed.
	GTID string `json:"gtid,omitempty"`
}

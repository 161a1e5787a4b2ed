// Package dbstate has the values that a driver reports, and that the keeper decides on. It has no
// effects, so the pure packages of the database layer can import it.
package dbstate

import (
	"net/netip"
	"time"

	"github.com/solevip/solevip/database/internal/lag"
)

// State is what one check found on a server.
type State struct {
	// Up says that it answers on a connection that solevip keeps. Logins may be slow or refused.
	Up       bool
	Writable bool // by clients
	// RunID is a text that changes when the server may have forgotten what it acknowledged as a
	// replica. It contains no spaces and no control characters.
	RunID string
	// Started changes with each start of the server. A rehearsal needs it.
	Started string
	// Copy identifies this copy of the data: one word that stays through restarts and rewinds, and
	// changes when the files are replaced or restored. It is "" where that isn't known.
	Copy string
	// Recovery is set during an operator's point-in-time recovery, which CatchUp ends.
	Recovery Recovery
	// Position is the end of its log, in the server's notation.
	Position string
	// Received changes whenever a replica receives something, also while it applies nothing.
	Received string
	// Source is the server that it replicates from, or invalid; Connected says that it receives, Applying that it applies.
	Source    netip.AddrPort
	Connected bool
	Applying  bool
	Replay    Replay
	// Acknowledges says that its source may wait for it: see Follow.
	Acknowledges bool
	// Renamed says that it doesn't acknowledge only because its source now waits for it under another name.
	Renamed bool
	// Lag is how far it is behind its source, or negative where that isn't known.
	Lag time.Duration
	// Delay is how long a replica is set to wait before it replays a commit. The driver also reports
	// it as a problem with the code Behind, which the keeper drops on an asynchronous member.
	Delay time.Duration
	// Waits says that commits wait for a replica exactly as solevip set it, Waiting how many do now.
	Waits   bool
	Waiting int
	// Answering are the replicas whose acknowledgement ends a commit, by address. A member that was
	// proved to connect from another address is listed with that of its [Peer].
	Answering []netip.Addr
	// Unsure says why commits may have ended that the standby lacks, until it has confirmed them; which
	// lock the applier waits for; or which part of the state could not be read.
	// The standby stays, and isn't shown as able to take over.
	Unsure   string
	Version  string
	Problems []Problem
	// FullDisk is a directory of the data or the log whose disk has no room left, or "". It is also
	// set while the server is down.
	FullDisk string
	// Backup names a session on a replica whose lock lets the applier work, but would have to be
	// ended for a promotion. On a primary, the lock prevents shutting a former standby out.
	Backup string
	// Process is set while it isn't up.
	Process Process
	// LockedOut says that it isn't up only because it rejects solevip's login. It may serve clients.
	LockedOut bool
	// NewData says that such a server was set up, but its data directory has been created anew since.
	NewData bool
	// Logins is how the newest test login ended.
	Logins Logins
	// Hangs says that the process runs and provably accepts no client, although old sessions may go on.
	Hangs bool
	// Exiting says that the process runs no more of its code, and that the kernel is taking it down.
	// It has crashed as far as clients are concerned, and can't be started yet.
	Exiting bool
	// Stall is set on a primary while a heartbeat is under way.
	Stall Stall
	// Commits changes whenever a write was committed, and never without one. It is "" where that
	// isn't known.
	Commits string
	// Log is the position that db status shows. It is nil unless this check has read it.
	Log *lag.Position
	// Tables is set by a server whose sessions can create tables without logging that.
	Tables Tables
	// Rebuild is set on a server that is not writable, also while it is down.
	Rebuild Rebuild
	// Slots is set by a kind of server that has replication slots. Each check reads them anew.
	Slots *Slots
	// Acks is set on a primary whose replication connections could be read.
	Acks *Acks
	// Due lists the housekeeping that the server needs and could run now. The tasks that concern
	// acknowledgements are never listed here: package syncset derives them from Acks.
	Due []Task
}

// Replay is what a promotion would find on a replica. The zero value promises nothing.
type Replay struct {
	// Blocked names an obstacle to replay that CatchUp removes: a session, or a pause.
	// [State.Unsure] may repeat it; any other text there counts as a second obstacle.
	Blocked string
	// SmallBacklog says that the received log would take at most about 30 s to replay.
	SmallBacklog bool
	// Pending says that a transaction was received completely, and is not replayed yet.
	Pending bool
	// Paused says that somebody has stopped replay without an error, as a dump does to note its position.
	Paused bool
	// Refused says that somebody has started replay, and a setting of solevip's has stopped it. Fix
	// then starts it again, and changes nothing else.
	Refused bool
	// Conflict says that replay has stopped, because a row or a table isn't as it was on the primary.
	Conflict bool
}

// Process is what the machine knows of a server that doesn't answer.
type Process int

// What is known of the process. Only ProcessGone proves that a start harms nothing.
const (
	ProcessUnknown Process = iota
	// ProcessRuns means that it may be slow, hang, start or recover.
	ProcessRuns
	// ProcessGone means that it has ended or crashed, and takes no commit before its next start.
	ProcessGone
)

// Stall is what the heartbeat under way waits for, as the server shows it.
type Stall struct {
	On Obstacle
	// Detail is for people, such as the session that holds a lock. It has no statement, no row, and
	// no number that changes by itself.
	Detail string
}

// Obstacle is what a commit waits for.
type Obstacle int

// The obstacles. A failover helps only if the obstacle is the storage or the server itself.
const (
	// OnUnknown means that no heartbeat is under way, or that the server did not say.
	OnUnknown Obstacle = iota
	// OnLock is a lock that a session holds or waits for, such as a backup's.
	OnLock
	// OnStandby is the standby's acknowledgement, of this commit or of one ahead in the queue.
	OnStandby
	// OnQueue is a turn behind clients' work that advances, such as a large commit.
	OnQueue
	// OnStorage is a write or a sync, or room on a disk.
	OnStorage
	// OnServer is anything else: the server was asked, and it is none of the above.
	OnServer
)

// Stop is an operator's wish that the server does not run. It lasts until somebody starts the
// server, or the machine boots. The zero value means that nobody stopped it.
type Stop struct {
	Ordered bool
	Done    bool   // the server has ended
	Undo    string // the command that starts it again
}

// String is the status line of a server that was stopped.
func (s Stop) String() string {
	return "the database server was stopped by an operator, and stays stopped; to start it: " + s.Undo
}

// Recovery is the progress of an operator's recovery from a backup, where the server shows it.
type Recovery string

// The stages of a recovery. Without one the value is "".
const (
	Recovering Recovery = "running" // the server is down, or has not reached its target
	Recovered  Recovery = "done"    // the server waits at its target, and is read-only
)

// Tables is how many tables of users a server had at each heartbeat from From to To. A heartbeat
// has the same place in every member's log, so servers can be compared whatever their lag.
type Tables struct {
	Count int    `json:"count,omitempty"`
	From  uint64 `json:"from,omitempty"` // 0 where nothing is known
	To    uint64 `json:"to,omitempty"`
	// Loader is how release 0.5.0 reports [Doubts.Loader].
	Loader string `json:"loader,omitempty"`
}

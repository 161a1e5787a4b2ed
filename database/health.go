package database

import "context"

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

// The obstacles. Another server does better only where it is the storage or the server itself.
const (
	// OnUnknown means that no heartbeat is under way, or that the server did not say.
	OnUnknown Obstacle = iota
	// OnLock is a lock that a session holds or waits for, such as a backup's.
	OnLock
	// OnPartner is the partner's answer, also to a commit ahead in the queue.
	OnPartner
	// OnQueue is a turn behind clients' work that advances, such as a large commit.
	OnQueue
	// OnStorage is a write or a sync, or room on a disk.
	OnStorage
	// OnServer is anything else: the server was asked, and it is none of the above.
	OnServer
)

// DiskTester is a [Server] that can try its disks while it is closed.
type DiskTester interface {
	// TestDisks writes and syncs a block on each disk of the data and the log, and leaves nothing
	// there. An error proves that one has no room, takes no writes, or took none before ctx ended.
	TestDisks(ctx context.Context) error
}

// Killable is a [Server] that can say how a human ends it.
type Killable interface {
	// KillCommand ends the running server at once when it is pasted into a shell, or is "".
	KillCommand() string
}

package database

import "context"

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

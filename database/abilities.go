package database

import (
	"context"
	"io"

	"github.com/solevip/solevip/internal/db/dbstate"
)

// A [Server] may have the abilities below, and those in prover.go, mover.go, rehearsal.go and setup.go.

// Stoppable is a [Server] that can tell an operator's stop from a crash.
type Stoppable interface {
	// Stopped reports a stop that somebody ordered from the service manager. It returns at once.
	Stopped() dbstate.Stop
}

// ExitWatcher is a [Server] whose end is noticed at once, and not at the next check.
type ExitWatcher interface {
	// AwaitExit returns nil when the process that runs now has ended, or runs no more of its code.
	// It fails if it can watch none.
	AwaitExit(ctx context.Context) error
}

// DiskTester is a [Server] that can try its disks while it is read-only.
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

// Meter is a [Server] that says cheaply whether commits wait for the standby.
type Meter interface {
	// Progress is called several times a second on a writable server, beside any step, and never
	// beside itself.
	Progress(ctx context.Context) (Progress, error)
	// Sessions lists the TCP connections that have logged in. One is listed before its client can
	// learn of that. It is called before some calls of Progress.
	Sessions(ctx context.Context) ([]dbstate.Session, error)
}

// Progress is how far the standby has confirmed the primary's commits.
type Progress struct {
	// Waits says that the wait for a replica is switched on.
	Waits bool
	// Waiting says that the standby owes an answer. A wait for a lock or for the local disk doesn't
	// count.
	Waiting bool
	// Client says that a commit waits for that answer, or was cut short without it, and isn't
	// solevip's own. It may be left false until a wait has lasted from one call to the next.
	Client bool
	// The standby has all commits up to this call once Confirmed has reached this Written. The unit
	// is the server's own.
	Written, Confirmed uint64
	// NeedsCheck says that something has changed which must not wait for the next regular check.
	NeedsCheck bool
	// Interrupted says that a wait may have ended without the standby's answer since the last call.
	// Only a [BacklogMeter] whose waiters have no position must report it.
	Interrupted bool
}

// BacklogMeter is a [Meter] that can distinguish a standby which receives a large write from a silent
// one.
type BacklogMeter interface {
	// Backlog is called just before Progress while the standby is behind.
	Backlog(ctx context.Context) (dbstate.Backlog, error)
}

// Trimmer is a [Server] that can't find out by itself which of its commits were never acknowledged.
type Trimmer interface {
	// Trim is called before a previous primary starts, with the position at which its standby took over.
	// It discards what the server has beyond that, as far as it safely can.
	Trim(ctx context.Context, fork string) error
}

// Renewer is a [Server] that can only give up an applied commit by taking a new copy. A third
// member needs that after it applied a commit which the primary's standby never received.
type Renewer interface {
	// IsTail reports whether all errant transactions continue the previous primary's log after a fork.
	IsTail(extra Extra, fork string) bool
	// Renew is [Server.Replace] for a trusted copy with such a tail. It also saves the tail beside
	// the data.
	Renew(ctx context.Context, from io.Reader, extra Extra, fork string) error
}

// RewindSource is a [Server] from which another member's rewind reads. Its demotion would interrupt that.
type RewindSource interface {
	// FeedsRewind reports whether a rewind is reading from this server now.
	FeedsRewind(ctx context.Context) (bool, error)
}

// ReplaceChecker is a [Server] that can check a rebuild in advance.
type ReplaceChecker interface {
	// CheckReplace returns the directory that [Server.Replace] would replace, or the setting of this
	// server that prevents it. It changes nothing.
	CheckReplace(ctx context.Context) (dataDir string, err error)
}

// GapMarker is a [Server] whose log can leave writes out. A backup from before such a gap would
// follow the log without an error, and lack them. So the data themselves record the last gap.
type GapMarker interface {
	// MarkGap records that a gap lasts until now. Each gap has a name of its own. It may run beside
	// any step, and waits for no replica.
	MarkGap(ctx context.Context, name string) error
}

// Upkeeper is a [Server] whose Look reports acknowledgements and due tasks.
type Upkeeper interface {
	// Upkeep performs one task, beside other tasks, heartbeats and steps. It checks the task's
	// condition again. The keeper ends all tasks before Complete and Close.
	Upkeep(ctx context.Context, task dbstate.Task) error
}

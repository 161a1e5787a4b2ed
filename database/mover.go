package database

import (
	"context"
	"errors"

	"github.com/solevip/solevip/internal/db/dbstate"
)

// Mover is a [Server] that can hand over without cutting off what has begun. A switchover calls:
//
//  1. WatchPartner and Unfinished, while the server is writable, beside heartbeats and any step.
//  2. Drain, as a step. Then [PartnerWatch.AwaitApplied] once more.
//  3. [Server.Close] with patient. After an error in 2 or 3, [Server.Reopen] takes both back.
type Mover interface {
	// WatchPartner prepares to ask the standby's server. The caller closes the watch.
	WatchPartner(ctx context.Context, partner dbstate.Peer) (PartnerWatch, error)
	// Unfinished lists the clients' work that a switchover waits for: each transaction that has written
	// or locked a row, running or idle; a long statement that writes; a backup that the server can
	// tell from a reader. It leaves out transactions that have only read, prepared ones, and
	// solevip's own. It changes nothing, and the list is never a cached one.
	Unfinished(ctx context.Context) ([]Work, error)
	// Drain lets no new transaction write, and returns when those that had written have ended.
	// It ends none of them. When ctx ends first, the error is that of [Work.Holds].
	Drain(ctx context.Context) error
}

// PartnerWatch is a primary's way to ask its standby's server.
type PartnerWatch interface {
	// AwaitApplied returns as soon as the standby has applied all that the primary had committed at
	// the call. It waits until ctx ends, and fails earlier only if the standby can't be asked.
	AwaitApplied(ctx context.Context) error
	Close()
}

// Work is something that a client has begun on the primary.
type Work struct {
	// ID stays while it lasts, and differs for the session's next transaction.
	ID string
	// Session is for people, such as "session 17 of app@10.0.0.7". It has no statement.
	Session string
	// Backup says that it is a backup, and no write.
	Backup bool
}

// Holds is the reason why a switchover is refused while the work lasts.
func (w Work) Holds() error {
	if w.Backup {
		return errors.New("a switchover would abort the backup running in " + w.Session)
	}
	return errors.New("the transaction in " + w.Session + " is still open")
}

// Flusher is a [Mover] whose demotion is shorter after work that it can do while it serves.
type Flusher interface {
	// Flush writes changed pages to the disk. It runs before the switchover's checks, beside heartbeats and
	// any step, and may take minutes. The switchover goes on when it fails or ctx ends.
	Flush(ctx context.Context) error
}

// Swapper is a [Server] that can follow its successor within moments of its demotion, without a restart.
// After a switchover the two swap their roles before clients come, so no commit is asynchronous.
type Swapper interface {
	// StepDown is called on the previous primary when its demotion is final: no [Server.Reopen] follows. It
	// may begin what shortens the next [Server.Follow], and doesn't wait for that.
	StepDown(ctx context.Context)
	// PrepareSwap is called on the successor after [Server.Complete]. Afterwards a replica that has
	// all of its log can connect at once. The switchover goes on when it fails.
	PrepareSwap(ctx context.Context) error
}

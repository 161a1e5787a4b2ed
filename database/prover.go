package database

import (
	"context"
	"errors"

	"github.com/solevip/solevip/internal/db/dbstate"
)

// Prover is a [Server] that can prove, every second, that a failover would lose nothing. The
// standby of a server that is no Prover is never shown as able to take over.
//
// CommitHeartbeat, LastHeartbeat and HasReceived may run beside each other, and beside any step.
// Only CommitHeartbeat never runs beside Complete, Drain, Close and Replace: the keeper ends a
// heartbeat before those.
type Prover interface {
	// Expect says what the ledger knows. It is called soon after the start and after each change,
	// and returns at once. A check may come first.
	Expect(dbstate.Expected)
	// CommitHeartbeat commits the heartbeat row as a client's write is committed: logged, synced,
	// and waiting for the standby where commits wait. It creates the table if that is missing, and
	// writes nothing on a read-only server. It returns the commit's place in the log, as one short
	// word for [Prover.HasReceived].
	//
	// A commit that isn't in the log fails with [ErrNotLogged]. One whose wait was ended before the
	// standby answered fails with [ErrUnconfirmed]. Giving up acknowledges no client's commit.
	CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (position string, err error)
	// LastHeartbeat reads the heartbeat row. It is zero, without an error, where there is none.
	LastHeartbeat(ctx context.Context) (dbstate.Heartbeat, error)
	// HasReceived reports whether this replica has received the primary's log up to a heartbeat's
	// position, whether it is applied or not.
	HasReceived(ctx context.Context, position string) (bool, error)
	// Mend corrects the problems that are [dbstate.Problem.Mendable]. It loses nothing, and restarts
	// nothing. While replication is synchronous, it releases no waiting commit.
	Mend(ctx context.Context) error
}

// Errors of [Prover.CommitHeartbeat].
var (
	ErrNotLogged   = errors.New("the server commits writes without recording them in its replication log")
	ErrUnconfirmed = errors.New("the synchronous standby did not acknowledge the commit before the wait was cancelled")
)

package database

import (
	"context"
	"errors"
)

// Prover is a [Server] that can prove, every second, that a take-over would lose nothing. The
// partner of a server that is no Prover is never shown as able to take over.
//
// CommitHeartbeat, LastHeartbeat and HasReceived may run beside each other, and beside any step.
// Only CommitHeartbeat never runs beside Complete, Drain, Close and Replace: the keeper ends a
// heartbeat before those.
type Prover interface {
	// Expect says what the ledger knows. It is called soon after the start and after each change,
	// and returns at once. A look may come first.
	Expect(Expected)
	// CommitHeartbeat commits the heartbeat row as a client's write is committed: logged, synced,
	// and waiting for the partner where commits wait. It creates the table if that is missing, and
	// writes nothing on a closed server. It returns the commit's place in the log, as one short
	// word for [Prover.HasReceived].
	//
	// A commit that isn't in the log fails with [ErrNotLogged]. One whose wait was ended before the
	// partner answered fails with [ErrUnconfirmed]. Giving up acknowledges no client's commit.
	CommitHeartbeat(ctx context.Context, h Heartbeat) (position string, err error)
	// LastHeartbeat reads the heartbeat row. It is zero, without an error, where there is none.
	LastHeartbeat(ctx context.Context) (Heartbeat, error)
	// HasReceived reports whether this replica has received the writer's log up to a heartbeat's
	// position, whether it is applied or not.
	HasReceived(ctx context.Context, position string) (bool, error)
	// Mend corrects the problems that are [Problem.Mendable]. It loses nothing, restarts nothing,
	// and ends no commit's wait.
	Mend(ctx context.Context) error
}

// Errors of [Prover.CommitHeartbeat].
var (
	ErrNotLogged   = errors.New("the server commits writes without recording them in its replication log")
	ErrUnconfirmed = errors.New("the synchronous standby did not acknowledge the commit before the wait was cancelled")
)

package database

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/internal/private"
)

// Errant describes errant transactions: this server has committed them, and the primary lacks them.
type Errant struct {
	Positions string // in the server's notation
	Detail    string // how many, and in which tables; everybody may read it
	// Rows are the first of their rows or statements.
	Rows private.Text
	// Unacknowledged says that the former primary sent them all, and that its standby never confirmed one.
	// The keeper sets it for a server that can be rebuilt automatically.
	Unacknowledged bool
}

func (e *Errant) Error() string {
	return fmt.Sprintf("the server has errant transactions (%s): %s", e.Positions, e.Detail)
}

// outcome classifies an error for the machine.
func outcome(err error) control.Outcome {
	out := control.Outcome{Err: err}
	errant := errantIn(err)
	_, logMissing := errors.AsType[dbstate.LogMissing](err)
	switch _, refused := errors.AsType[*LoginError](err); {
	case errant != nil && errant.Unacknowledged:
		out.Cause = control.UnacknowledgedTail
	case errant != nil:
		out.Cause = control.Errant
	case logMissing:
		out.Cause = control.LogMissing
	case errors.Is(err, ErrAwaitsDelay):
		out.Cause = control.AwaitsDelay
	case errors.Is(err, ErrNotInForce): // the wait is set, even if the step was then cancelled
		out.Cause = control.NotInForce
	case errors.Is(err, context.Canceled):
		out.Cause = control.Cancelled
	case errors.Is(err, ErrUnconfirmed):
		out.Cause = control.Unconfirmed
	case errors.Is(err, ErrNotLogged):
		out.Cause = control.NotLogged
	case errors.Is(err, ErrNotSetUp):
		out.Cause = control.NotSetUp
	case refused:
		out.Cause = control.LoginRefused
	}
	return out
}

func errantIn(err error) *Errant {
	errant, _ := errors.AsType[*Errant](err)
	return errant
}

// Errors of [RoleChanger.CommitHeartbeat].
var (
	ErrNotLogged   = errors.New("the server commits writes without recording them in its replication log")
	ErrUnconfirmed = errors.New("the synchronous standby did not acknowledge the commit before the wait was cancelled")
)

// ErrNotSetUp says that a server has no account for replication. It gets one from db init: the
// first server by a statement, the others with their copy.
var ErrNotSetUp = errors.New("the replication account doesn't exist on this server yet; run solevip db init on the primary first, then on each replica")

// ErrNotInForce says that [Replication.EnableSync] has set the wait, and that the server hasn't applied it yet.
// The wait stays set, so that a later EnableSync finds it in force.
var ErrNotInForce = errors.New("synchronous replication takes effect when the running checkpoint has finished")

// ErrAwaitsDelay says that [Replication.Follow] has set the source, and that the primary keeps its log.
// The server connects by itself when its delay has passed.
var ErrAwaitsDelay = errors.New("the standby will reconnect after replaying its remaining WAL")

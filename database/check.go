package database

import (
	"context"
	"errors"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/proof"
)

// check reads the server's state, and passes it to the machine. It changes nothing on the server.
func (k *Keeper) check(ctx context.Context) dbstate.State {
	ctx, cancel := context.WithTimeout(ctx, control.CheckLimit)
	defer cancel()
	e := control.Observed{Observe: k.send(control.CheckBegan{}).(control.Observe)}
	s := k.o.Server.Check(ctx)
	if e.State = s; e.IsReplica(e.State) {
		e.Reading = k.readHeartbeats(ctx, e.Primary())
	}
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), context.Canceled) {
		return s // the end of this process says nothing about the server
	}
	if !s.Up && s.Process == dbstate.ProcessRuns {
		e.KillCommand = k.o.Server.KillCommand()
	}
	e.Stop = k.stopped() // last, because a stop is noted before the server ends
	k.readNote(ctx, s)
	k.send(e)
	k.saveNote(ctx, s)
	if s.Up {
		k.responded.send()
	}
	return s
}

// busyChecks is how many checks in a row a busy server may miss.
const busyChecks = 10

// checkPatiently repeats a check that gets no response. Checks of a dead server fail at once.
func (k *Keeper) checkPatiently(ctx context.Context) dbstate.State {
	s := k.check(ctx)
	for tries := 1; !s.Up && tries < busyChecks && !k.view().FailsOver() && ctx.Err() == nil; tries++ {
		s = k.check(ctx)
	}
	return s
}

// readHeartbeats finds which heartbeats a replica has applied and received.
func (k *Keeper) readHeartbeats(ctx context.Context, primary proof.Side) control.Reading {
	ctx, cancel := context.WithTimeout(ctx, control.SlowHeartbeat)
	defer cancel()
	row, err := k.o.Server.LastHeartbeat(ctx)
	out := control.Reading{Applied: row, Received: row.Number, Err: err}
	if err != nil || primary.Position == "" || primary.Applied <= row.Number {
		return out
	}
	has, err := k.o.Server.HasReceived(ctx, primary.Position)
	if out.Err = err; has {
		out.Received = primary.Applied
	}
	return out
}

func (k *Keeper) stopped() dbstate.Stop { return k.o.Server.Stopped() }

func (k *Keeper) testDisks(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, k.view().Tolerance())
	defer cancel()
	return k.o.Server.TestDisks(ctx)
}

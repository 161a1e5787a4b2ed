package database

import (
	"context"
	"errors"

	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/internal/db/dbstate"
)

// This file translates between the released types and those of the state machine.

func (s State) forMachine() dbstate.State {
	out := dbstate.State{
		Up: s.Up, Writable: s.Writable, LockedOut: s.LockedOut, Hangs: s.Hangs, Exiting: s.Exiting, Waits: s.Waits, Waiting: s.Waiting,
		Source: s.Source, Connected: s.Connected, Applying: s.Applying, Acknowledges: s.Acknowledges, Renamed: s.Renamed, Lag: s.Lag,
		Life: s.Life, Copy: s.Copy, Position: s.Position, Received: s.Received, Commits: s.Commits, Log: s.Log, Version: s.Version, Tables: s.Tables,
		Unsure: s.Unsure, FullDisk: s.FullDisk, Backup: s.Backup, Answering: s.Answering, Acks: s.Acks, Due: s.Due, Recovery: s.Recovery,
		Rebuild: s.Rebuild, Logins: s.Logins, Started: s.Started, Slots: s.Slots,
		Replay: dbstate.Replay(s.Replay), Process: dbstate.Process(s.Process), Stall: dbstate.Stall{On: dbstate.Obstacle(s.Stall.On), Detail: s.Stall.Detail},
	}
	for _, p := range s.Problems {
		out.Problems = append(out.Problems, dbstate.Problem(p))
	}
	return out
}

func stateOf(s dbstate.State) State {
	out := State{
		Up: s.Up, Writable: s.Writable, LockedOut: s.LockedOut, Hangs: s.Hangs, Exiting: s.Exiting, Waits: s.Waits, Waiting: s.Waiting,
		Source: s.Source, Connected: s.Connected, Applying: s.Applying, Acknowledges: s.Acknowledges, Renamed: s.Renamed, Lag: s.Lag,
		Life: s.Life, Copy: s.Copy, Position: s.Position, Received: s.Received, Commits: s.Commits, Log: s.Log, Version: s.Version, Tables: s.Tables,
		Unsure: s.Unsure, FullDisk: s.FullDisk, Backup: s.Backup, Answering: s.Answering, Acks: s.Acks, Due: s.Due, Recovery: s.Recovery,
		Rebuild: s.Rebuild, Logins: s.Logins, Started: s.Started, Slots: s.Slots,
		Replay: Replay(s.Replay), Process: Process(s.Process), Stall: Stall{On: Obstacle(s.Stall.On), Detail: s.Stall.Detail},
	}
	for _, p := range s.Problems {
		out.Problems = append(out.Problems, Problem(p))
	}
	return out
}

func (g Standing) forMachine() control.Standing {
	out := control.Standing{
		Self: g.Self, Group: g.Group, Wanted: g.Wanted, Epoch: g.Epoch, Data: g.Data, Heartbeat: g.Heartbeat, Holds: g.Holds, Taken: g.Taken,
		Maintenance: g.Aside, HandedOver: g.HandedOver, KnowsCopies: g.KnowsCopies, Sealed: g.Sealed, CutOff: g.CutOff, Failsafe: g.Failsafe,
		CheckRequests: g.CheckRequests,
	}
	for _, m := range g.Members {
		out.Members = append(out.Members, control.Member{
			Peer: dbstate.Peer(m.Peer), Report: m.Told, Life: m.Life, Unfit: m.Unfit,
			Alive: m.Alive, Fresh: m.Fresh, Outdated: m.Outdated, Promised: m.Promised, OutOfService: m.OutOfService, Async: m.Async,
		})
	}
	return out
}

func expectedOf(e control.Expect) Expected {
	out := Expected{Partner: Peer(e.Standby), Fork: e.Fork, Deposed: e.Deposed, Unfenced: e.Unfenced}
	out.Promotions, out.AloneAfter = e.Promotions, e.AloneAfter
	for _, m := range e.Members {
		out.Members = append(out.Members, Peer(m))
	}
	for _, m := range e.MayAcknowledge {
		out.MayAcknowledge = append(out.MayAcknowledge, Peer(m))
	}
	return out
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

func errantIn(err error) *Extra {
	errant, _ := errors.AsType[*Extra](err)
	return errant
}

package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/internal/host/sleep"
)

// RestoreCommand is the operator's program that fills a directory with a backup.
type RestoreCommand struct {
	Path string // "" if there is none
	Args []string
	User string // "" is the owner of the data
}

// Backup is what [Seeder.Restore] needs to get a backup, and to prove it.
type Backup struct {
	Command RestoreCommand
	Env     []string // for the command, as NAME=value
	Primary dbstate.Peer
	// Describe decodes what [Seeder.Describe] says on the primary now.
	Describe func(ctx context.Context, into any) error
	// Identify fails unless the server has the primary's database. CatchUp has it follow, and returns
	// when it has the heartbeat that was the newest at the call.
	Identify, CatchUp func(context.Context) error
}

// Reasons for which a backup is refused.
var (
	ErrOtherDatabase = errors.New("the backup is of another database than the primary's")
	ErrNoAncestor    = errors.New("the backup has changes that are not on the primary, from an abandoned timeline")
	ErrTooOld        = errors.New("the backup is too old to catch up")
)

// Restore replaces this node's data by a backup. The ledger trusts that only after it has followed the
// primary's log to the present. Describe asks a node for [Seeder.Describe].
func (k *Keeper) Restore(ctx context.Context, c RestoreCommand, describe func(ctx context.Context, node string, into any) error) error {
	if !k.copies.requested.TryLock() {
		return errRebuilding
	}
	defer k.copies.requested.Unlock()
	m := k.view()
	began, primary := copyOrigin{m.GroupState(), true}, m.Primary()
	return k.rebuild(ctx, &began, func(ctx context.Context) error {
		if err := k.readyForBackup(ctx); err != nil {
			return err
		}
		ctx, stop := cancelWhen(ctx, control.CheckEvery/10, func() error { // a failover waits for no backup
			if g := k.view().GroupState(); g.Data.Primary != primary.Node || g.Epoch != 0 || g.Data.IsDetached() {
				return fmt.Errorf("%s is no longer the primary", primary.Node)
			}
			return nil
		})
		defer stop()
		return k.o.Server.Restore(ctx, Backup{
			Command: c, Primary: primary,
			Env:      []string{"SOLEVIP_GROUP=" + k.o.Group, "SOLEVIP_NODE=" + began.Self, "SOLEVIP_WRITER=" + primary.Node},
			Describe: func(ctx context.Context, into any) error { return describe(ctx, primary.Node, into) },
			Identify: func(ctx context.Context) error {
				m := k.view()
				// The server looks for earlier gaps after this, and the ledger refuses later ones.
				began.GroupState = m.GroupState()
				return cmp.Or(m.WhyNoCopy(), k.identify(ctx, began.GroupState))
			},
			CatchUp: func(ctx context.Context) error { return k.catchUp(ctx, primary) },
		})
	})
}

// readyForBackup makes sure that a backup can be proved, and that nobody trusts it before that.
func (k *Keeper) readyForBackup(ctx context.Context) error {
	m := k.view()
	g := m.GroupState()
	if err := m.WhyNoBackup(); err != nil || g.Data.CopyOf(g.Self) != arbiter.AnyCopy {
		return err
	}
	return k.o.Agree(ctx, m.DistrustCommand())
}

func (k *Keeper) identify(ctx context.Context, g dbstate.GroupState) error {
	switch row, err := k.o.Server.LastHeartbeat(ctx); {
	case err != nil:
		return fmt.Errorf("the backup's heartbeat: %w", err)
	case row.Data == "":
		return fmt.Errorf("%w, or from before db init: the heartbeat row is missing", ErrOtherDatabase)
	case row.Data != g.Heartbeat.Data:
		return ErrOtherDatabase
	}
	return nil
}

const (
	// standstill is how long a backup may stand before it is told again to follow.
	standstill = 3 * time.Second
	// followTries is how often that may fail in a row.
	followTries = 3
)

// catchUp leaves a server alone while it advances by itself, as from an archive. Only Follow compares
// it with the primary, so that must succeed once.
func (k *Keeper) catchUp(ctx context.Context, primary dbstate.Peer) error {
	first, _ := k.o.Server.LastHeartbeat(ctx)
	goal := k.view().GroupState().Heartbeat
	gauge.Steps(ctx, "the restored backup is catching up with "+primary.Node, goal.Number-min(first.Number, goal.Number))
	var position string
	var failures int
	for moved := k.o.Clock(); ; {
		s := k.check(ctx)
		row, _ := k.o.Server.LastHeartbeat(ctx)
		gauge.Reach(ctx, row.Number-min(first.Number, row.Number))
		if s.Up && s.Position != position {
			position, moved, failures = s.Position, k.o.Clock(), 0
			gauge.Alive(ctx)
		}
		arrived := s.Connected && s.Source == primary.Address && row.Data == goal.Data && row.Number >= goal.Number
		if arrived || s.Up && !s.Source.IsValid() || k.o.Clock()-moved >= standstill {
			err := k.followOnce(ctx, primary)
			if _, errant := errors.AsType[*Errant](err); errant {
				return ErrNoAncestor
			} else if err == nil && arrived {
				return nil
			} else if err == nil && s.Source.IsValid() && !s.Applying {
				why := dbstate.FirstProblem(s, func(p dbstate.Problem) bool { return p.Breaks })
				err = errors.New(cmp.Or(why, "replay of the primary's log is stopped"))
			}
			if moved = k.o.Clock(); err == nil {
				failures = 0
			} else if failures++; failures >= followTries || errors.Is(err, ErrTooOld) {
				return fmt.Errorf("the restored backup can't replicate from %s: %w", primary.Node, err)
			}
		}
		if !sleep.For(ctx, control.CheckEvery/2) {
			return context.Cause(ctx)
		}
	}
}

// followOnce has the server follow without acknowledging: nobody may take it for the standby yet.
func (k *Keeper) followOnce(ctx context.Context, primary dbstate.Peer) error {
	ctx, cancel := gauge.Limit(ctx, control.Follow.Limit())
	defer cancel()
	return k.o.Server.Follow(ctx, primary, false)
}

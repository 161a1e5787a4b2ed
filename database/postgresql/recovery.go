package postgresql

import (
	"context"
	"errors"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
)

// beginRecovery runs an operator's recovery in a standby without a primary. Such a server doesn't
// promote itself, so the operator can check the data and move the target.
func (pg *instance) beginRecovery() error {
	if err := errors.Join(pg.data().Write(datadir.StandbyFile, datadir.OperatorRecovery), pg.autoconf().PauseAtTarget()); err != nil {
		return err
	}
	return errors.Join(pg.data().NewIncarnation(), pg.data().Owner().Remove(pg.data().Path(datadir.RecoveryFile)))
}

// recoveryStage takes the end of the archive as the target if none is set. Replay also pauses when a
// limit is too low.
func (pg *instance) recoveryStage(ctx context.Context, f replstate.Facts) dbstate.Recovery {
	switch {
	case !f.Standby() || !pg.data().Recovering():
		return ""
	case f.Target() == "" && f.Settings["restore_command"] != "" && f.Settled(), f.Target() != "" && f.Server["paused"] == "t" && pg.limits().Suffice(ctx, f.Settings):
		return dbstate.Recovered
	}
	return dbstate.Recovering
}

// endRecovery begins a new timeline at the target, and restarts the server as an ordinary standby.
func (r *role) endRecovery(ctx context.Context) error {
	r.pg.o.Log.Info("ending the recovery at its target, and restarting the server")
	r.lifecycle.restarting.Store(true)
	defer r.lifecycle.restarting.Store(false)
	if err := r.conns.withFacts(ctx, func(c *session, f replstate.Facts) error { return c.promoteAtTarget(ctx, f) }); err != nil {
		return err
	}
	if err := errors.Join(r.process.Shutdown(ctx), r.pg.data().NewIncarnation()); err != nil {
		return err
	}
	return r.process.Start(ctx, database.Primary)
}

// promoteAtTarget resumes replay, which promotes a server only at its target. pg_promote() would
// also end a recovery that was paused by hand, or that lacks a WAL file.
func (c *session) promoteAtTarget(ctx context.Context, f replstate.Facts) error {
	if f.Target() == "" { // a promotion first replays the rest of the archive
		return errors.Join(c.Do(ctx, "SELECT pg_wal_replay_resume()"), c.promote(ctx))
	}
	return poll.Until(ctx, func() (bool, error) {
		switch f, err := c.facts(ctx); {
		case err != nil || !f.Standby():
			return true, err
		case f.Server["paused"] == "t":
			return false, c.Do(ctx, "SELECT pg_wal_replay_resume()")
		case f.Settled():
			return true, errors.New("the archived WAL ends before the recovery target")
		}
		return false, nil
	})
}

// clearTarget keeps the target of a finished recovery from stopping this server as a standby. A
// target in the operator's other files is overridden.
func (pg *instance) clearTarget(ctx context.Context) error {
	if line, _ := pg.autoconf().LineFor("recovery_target"); line == "" {
		return nil
	}
	err := pg.autoconf().RemoveTarget()
	for _, none := range autoconf.NoTarget {
		if value, unknown := pg.programs.Setting(ctx, none.Name); unknown != nil || strings.TrimSpace(value) != none.Value {
			err = errors.Join(err, pg.autoconf().Configure(none))
		}
	}
	return err
}

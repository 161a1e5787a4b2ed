package postgresql

import (
	"context"
	"errors"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
)

// restart is the restart of a setup. A server that is the daemon's to open starts as a standby.
func (s *Server) restart(ctx context.Context, p database.Plan, f replstate.Facts, names []string) setup.Restart {
	r := setup.Restart{For: names, Stop: s.stop, Look: s.Look, Runs: s.runs, Start: s.startOpen}
	if p.Managed || f.Standby() {
		r.Start = func(ctx context.Context) error { return s.Start(ctx, database.Replica) }
	} else if s.o.Control == "" && s.unitState(ctx) == "active" { // else it was started past its unit
		r.Unit = unit.Named(s.o.Unit)
	}
	return r
}

// startOpen starts the server as the primary that it was: a start as a standby empties its
// unlogged tables. Where its unit makes it a standby all the same, it is promoted.
func (s *Server) startOpen(ctx context.Context) error {
	if !s.postmaster().Runs() {
		if err := s.isolateStart(ctx); err != nil { // a standby would wait for restore_command
			s.o.Log.Warn("the server may wait for its archive while it starts", "err", err)
		}
		if err := s.launch(ctx); err != nil {
			return errors.Join(err, s.autoconf().BlockArchive(false))
		}
	}
	if err := s.answers(ctx); err != nil {
		return errors.Join(err, s.autoconf().BlockArchive(false))
	}
	if f, err := s.ask(ctx); err != nil {
		return err
	} else if !f.Standby() {
		return s.with((*session).resumeArchive)(ctx)
	}
	if _, err := s.Complete(ctx); err != nil {
		return err
	}
	return s.Open(ctx, false)
}

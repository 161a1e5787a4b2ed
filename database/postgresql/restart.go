package postgresql

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/unit"
)

// restart is the restart of a setup. A server that is the daemon's to open starts as a standby.
func (s *Server) restart(ctx context.Context, p database.Plan, f facts, names []string) setup.Restart {
	r := setup.Restart{For: names, Stop: s.stop, Look: s.Look, Runs: s.runs, Start: s.startOpen}
	if p.Managed || f.standby() {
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
		if err := s.guardStart(ctx); err != nil { // a standby would wait for restore_command
			s.o.Log.Warn("the server may wait for its archive while it starts", "err", err)
		}
		if err := s.launch(ctx); err != nil {
			return errors.Join(err, s.writeGuard(false))
		}
	}
	if err := s.answers(ctx); err != nil {
		return errors.Join(err, s.writeGuard(false))
	}
	if f, err := s.ask(ctx); err != nil {
		return err
	} else if !f.standby() {
		return s.with((*session).resumeArchive)(ctx)
	}
	if _, err := s.Complete(ctx); err != nil {
		return err
	}
	return s.Open(ctx, false)
}

// restorer returns a function that puts some of ALTER SYSTEM's settings back as they are now. It
// works while the server is down.
func (s *Server) restorer(names []string) func(context.Context) error {
	lines := func(named bool) (string, error) {
		text, err := s.read(settingsFile)
		if errors.Is(err, fs.ErrNotExist) {
			return "", nil
		}
		var out strings.Builder
		for line := range strings.Lines(string(text)) {
			if name, _, _ := strings.Cut(line, "="); slices.Contains(names, strings.ToLower(strings.TrimSpace(name))) == named {
				out.WriteString(strings.TrimSuffix(line, "\n") + "\n")
			}
		}
		return out.String(), err
	}
	before, unread := lines(true)
	return func(context.Context) error {
		others, err := lines(false)
		if err := errors.Join(unread, err); err != nil {
			return err
		}
		return s.write(settingsFile, others+before)
	}
}

package postgresql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/postgresql/internal/limits"
)

// OverrideLimits has the next start use at least the limits that a standby needs. The server's unit
// calls it, too, so that an operator's start and a boot work alike. That start also stays away from
// the archive: see [autoconf.NoArchive].
func (s *Server) OverrideLimits(ctx context.Context) error {
	if err := s.isolateStart(ctx); err != nil {
		s.o.Log.Warn("could not turn restore_command off for this start; the server may replay archived WAL before solevip has checked its timeline", "err", err)
	}
	if err := s.limits().Write(nil); err != nil { // a start that failed may have left some
		return err
	}
	short, err := s.limits().Shortfalls(ctx)
	if err != nil {
		s.o.Log.Warn("could not read the primary's max_connections and similar limits from pg_control; starting with the configured values", "err", err)
	}
	for _, f := range short {
		s.o.Log.Warn("a standby needs a higher value, so the server starts with that", "setting", f.Name, "configured", f.Configured, "needed", f.Needed)
	}
	return s.limits().Write(short)
}

// RestoreLimits undoes [Server.OverrideLimits] after the server has read its files.
func (s *Server) RestoreLimits(ctx context.Context) error { return s.limits().Restore(ctx) }

// limitLines are the lines of the drop-in that call those two. A failure of theirs stops no start.
func limitLines(p database.Plan) string {
	command := fmt.Sprintf("%s db limits %s --config %s --node %s", p.Program, p.Group, p.File, p.Node)
	return "ExecStartPre=-+" + command + "\nExecStartPost=-+" + command + " --started\n"
}

// launchWithLimits starts the server with at least the limits that a standby needs, and waits until
// it answers. If it fails for a limit all the same, the error names the setting.
func (s *Server) launchWithLimits(ctx context.Context) error {
	// A start that systemd has begun has its own overrides, and its server may be reading them now.
	if s.o.Control == "" && s.unitState(ctx) == "activating" {
		err := tool.Control(ctx, "systemctl", "start", s.o.Unit)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == nil && s.postmaster().Runs():
			return s.answers(ctx)
		}
	}
	if err := s.OverrideLimits(ctx); err != nil {
		return err
	}
	err := s.launch(ctx)
	if err == nil {
		err = s.RestoreLimits(ctx)
	} else {
		err = errors.Join(err, s.limits().Write(nil), s.autoconf().BlockArchive(false))
	}
	if err == nil {
		err = s.answers(ctx)
	}
	if err == nil || s.postmaster().Runs() {
		return err
	}
	short, _ := s.limits().Shortfalls(ctx) // the log that it replayed may have raised one
	for _, f := range short {
		err = fmt.Errorf("%v: %w", f, err)
	}
	return err
}

// lowerWithin bounds the run that records the lower values.
const lowerWithin = time.Minute

// lowerLimits brings overridden limits down on a server that has just opened, by one restart. In
// between, a run in single-user mode, which no client can reach, records the lower values in the
// control file and in the log. If that run fails, the server opens with the higher values again.
func (s *Server) lowerLimits(ctx context.Context, wait bool) error {
	if !s.limits().InForce(ctx) {
		return nil
	}
	if err := os.Remove(s.data().Path(limits.OverrideFile)); err != nil {
		return err
	}
	s.o.Log.Warn("restarting the server once to apply lowered settings")
	s.lowering.Store(true)
	defer s.lowering.Store(false)
	if err := s.stop(ctx); err != nil {
		return err
	}
	brief, cancel := context.WithTimeout(ctx, lowerWithin)
	defer cancel()
	if _, err := s.programs.Output(brief, "postgres", append(append([]string{"--single"}, s.programs.ServerArgs()...), "postgres")...); err != nil {
		s.o.Log.Warn("settings not lowered; the server keeps the higher values", "err", err)
	}
	if err := s.Start(ctx, database.Writer); err != nil {
		return err
	}
	if err := os.Remove(s.data().Path(limits.OverrideFile)); err != nil && !errors.Is(err, fs.ErrNotExist) { // one attempt is enough
		return err
	}
	if _, err := s.Complete(ctx); err != nil {
		return err
	}
	return s.Open(ctx, wait)
}

// lookWhileLowering is the state during that restart. It is a part of the opening: a server that
// counted as down would make the node give the group up.
func (s *Server) lookWhileLowering() database.State {
	return database.State{Up: true, Life: s.data().Note().Life, Lag: -1}
}

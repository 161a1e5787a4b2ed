package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/proc"
)

// limits are the settings that a standby needs at least as high as its control file has them, with
// their labels in the output of pg_controldata. Only a server that is no standby lowers them in
// that file, and each start here is one as a standby. So a start overrides values that are too low
// ([Server.launchWithLimits]), and the next opening lowers them ([Server.lowerLimits]).
var limits = []struct{ name, label string }{
	{"max_connections", "max_connections"},
	{"max_worker_processes", "max_worker_processes"},
	{"max_wal_senders", "max_wal_senders"},
	{"max_prepared_transactions", "max_prepared_xacts"},
	{"max_locks_per_transaction", "max_locks_per_xact"},
}

func limitNames() (out []string) {
	for _, l := range limits {
		out = append(out, l.name)
	}
	return out
}

const (
	// overrideMark ends each line of the settings file that is only there during a start.
	overrideMark = " # solevip: only for this start\n"
	// overrideFile names the first process of a server that was started with such lines.
	overrideFile = "solevip.override"
	// restoredFile names the first process of a server whose lines for the start are removed.
	restoredFile = "solevip.started"
	// lowerWithin bounds the run that records the lower values.
	lowerWithin = time.Minute
)

// shortfall is a limit that is configured lower than a standby needs it.
type shortfall struct {
	name               string
	configured, needed int
}

func (f shortfall) String() string {
	return fmt.Sprintf("%s is %d, and these data need at least %d", f.name, f.configured, f.needed)
}

// shortfalls compares the server's files with its control file. The server needn't run.
func (s *Server) shortfalls(ctx context.Context) (out []shortfall, err error) {
	values, failures := make([]string, len(limits)), make([]error, len(limits))
	var asking sync.WaitGroup
	for i, l := range limits { // the program tells one value at a time, and is slow to load
		asking.Go(func() {
			values[i], failures[i] = s.output(ctx, "postgres", append([]string{"-C", l.name}, s.whereSettingsAre()...)...)
		})
	}
	control, err := s.output(ctx, "pg_controldata", s.o.Data)
	asking.Wait()
	if err := cmp.Or(err, cmp.Or(failures...)); err != nil {
		return nil, err
	}
	for i, l := range limits {
		_, rest, _ := strings.Cut(control, "\n"+l.label+" setting:")
		rest, _, _ = strings.Cut(rest, "\n")
		needed, err1 := strconv.Atoi(strings.TrimSpace(rest))
		configured, err2 := strconv.Atoi(strings.TrimSpace(values[i]))
		if err := cmp.Or(err1, err2); err != nil {
			return nil, fmt.Errorf("value of %s: %w", l.name, err)
		}
		if configured < needed {
			out = append(out, shortfall{l.name, configured, needed})
		}
	}
	return out, nil
}

// output runs one of the server's programs, and returns what it prints, in English.
func (s *Server) output(ctx context.Context, program string, args ...string) (string, error) {
	var out strings.Builder
	command := s.program(program, &out, args...)
	command.Env = append(command.Env, "LC_ALL=C")
	r, err := proc.Run(ctx, command)
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("%s: status %d: %s", program, r.Code, r.LastLine())
	}
	return out.String(), err
}

var (
	startedWithFile = regexp.MustCompile(`"(?:--)?config[-_]file=([^"]+)"`)
	startedWithDir  = regexp.MustCompile(`"-D" "([^"]+)"`)
)

// whereSettingsAre are the arguments with which the server's program finds its data and its files.
// A copy and a rewind delete the record of the last start, so there are several places to try.
func (s *Server) whereSettingsAre() []string {
	s.mu.Lock()
	places := []string{s.configFile}
	s.mu.Unlock()
	started, _ := s.read("postmaster.opts")
	if m := startedWithFile.FindSubmatch(started); m != nil {
		places = append(places, string(m[1]))
	}
	if m := startedWithDir.FindSubmatch(started); m != nil && s.o.Control != "" {
		places = append(places, filepath.Join(string(m[1]), "postgresql.conf"))
	}
	if version, name, is := strings.Cut(strings.TrimSuffix(s.o.Unit, ".service"), "-"); is && strings.HasPrefix(version, "postgresql@") {
		places = append(places, filepath.Join("/etc/postgresql", strings.TrimPrefix(version, "postgresql@"), name, "postgresql.conf"))
	}
	for _, path := range places {
		if _, err := os.Stat(path); err == nil && filepath.IsAbs(path) {
			return []string{"-D", s.o.Data, "-c", "config_file=" + path}
		}
	}
	return []string{"-D", s.o.Data}
}

// override replaces the marked lines at the end of the settings file. The last line for a setting
// counts, so the operator's own lines stay as they are.
func (s *Server) override(all []shortfall) error {
	text, err := s.read(settingsFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(all) == 0 && !strings.Contains(string(text), overrideMark) {
		return nil
	}
	var out strings.Builder
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, overrideMark) {
			out.WriteString(strings.TrimSuffix(line, "\n") + "\n")
		}
	}
	for _, f := range all {
		fmt.Fprintf(&out, "%s = %d%s", f.name, f.needed, overrideMark)
	}
	return s.write(settingsFile, out.String())
}

// OverrideLimits has the next start use at least the limits that a standby needs. The server's unit
// calls it, too, so that an operator's start and a boot work alike. That start also stays away from
// the archive: see [noArchive].
func (s *Server) OverrideLimits(ctx context.Context) error {
	if err := s.guardStart(ctx); err != nil {
		s.o.Log.Warn("the server may read from its archive before it is compared with the writer", "err", err)
	}
	if err := s.override(nil); err != nil { // a start that failed may have left some
		return err
	}
	short, err := s.shortfalls(ctx)
	if err != nil {
		s.o.Log.Warn("limits not compared with the control file; the server starts with its own", "err", err)
	}
	for _, f := range short {
		s.o.Log.Warn("a standby needs a higher value, so the server starts with that", "setting", f.name, "configured", f.configured, "needed", f.needed)
	}
	return s.override(short)
}

// RestoreLimits takes [Server.OverrideLimits] back once the server has read its files, and records
// that this life of the server has overridden limits. It does so once in a life: the unit may call it
// late, when a step of the daemon has paused the archive again.
func (s *Server) RestoreLimits(ctx context.Context) error {
	text, _ := s.read(settingsFile)
	overridden := strings.Contains(string(text), overrideMark)
	if !overridden && !strings.Contains(string(text), noArchive) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err := poll.Until(ctx, func() (bool, error) { return s.postmaster().Runs(), nil })
	if done, unknown := s.read(restoredFile); err == nil && unknown == nil && !overridden && string(done) == s.startedAs() {
		return nil
	}
	if err == nil && overridden {
		err = s.write(overrideFile, s.startedAs())
	}
	if err := errors.Join(err, s.override(nil), s.writeGuard(false)); err != nil {
		return err
	}
	return s.write(restoredFile, s.startedAs())
}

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
		err = errors.Join(err, s.override(nil), s.writeGuard(false))
	}
	if err == nil {
		err = s.answers(ctx)
	}
	if err == nil || s.postmaster().Runs() {
		return err
	}
	short, _ := s.shortfalls(ctx) // the log that it replayed may have raised one
	for _, f := range short {
		err = fmt.Errorf("%v: %w", f, err)
	}
	return err
}

// startedAs identifies this life of the first process: its number, data directory and start time.
func (s *Server) startedAs() string {
	text, _ := s.read(pidFile)
	lines := strings.SplitAfterN(string(text), "\n", 4)
	return strings.Join(lines[:min(len(lines), 3)], "")
}

// overridden reports whether the running server was started with higher limits than its files have.
func (s *Server) overridden(ctx context.Context) bool {
	if text, err := s.read(overrideFile); err != nil || string(text) != s.startedAs() {
		return false
	}
	short, _ := s.shortfalls(ctx)
	return len(short) > 0
}

// lowerLimits brings overridden limits down on a server that has just opened, by one restart. In
// between, a run in single-user mode, which no client can reach, records the lower values in the
// control file and in the log. If that run fails, the server opens with the higher values again.
func (s *Server) lowerLimits(ctx context.Context, wait bool) error {
	if !s.overridden(ctx) {
		return nil
	}
	if err := os.Remove(s.file(overrideFile)); err != nil {
		return err
	}
	s.o.Log.Warn("restarts the server once, to bring lowered settings into force")
	s.lowering.Store(true)
	defer s.lowering.Store(false)
	if err := s.stop(ctx); err != nil {
		return err
	}
	brief, cancel := context.WithTimeout(ctx, lowerWithin)
	defer cancel()
	if _, err := s.output(brief, "postgres", append(append([]string{"--single"}, s.whereSettingsAre()...), "postgres")...); err != nil {
		s.o.Log.Warn("settings not lowered; the server keeps the higher values", "err", err)
	}
	if err := s.Start(ctx, database.Writer); err != nil {
		return err
	}
	if err := os.Remove(s.file(overrideFile)); err != nil && !errors.Is(err, fs.ErrNotExist) { // one attempt is enough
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
	return database.State{Up: true, Life: s.note().Life, Lag: -1}
}

package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/backlog"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/salvage"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

const (
	// archiveTime is how long a former writer tries to archive its files before it keeps them instead.
	archiveTime = 5 * time.Second
	// commandTime bounds one run of archive_command or restore_command.
	commandTime = 20 * time.Second

	errProgramFailed = "38000"

	// backlogRow is a sequence beside the heartbeat's, whose value is the writer's [backlog.Mark].
	backlogRow = "solevip.unarchived"
)

// runInServer runs archive_command or restore_command for one file, and reports whether it
// succeeded. The server runs it, so it has the user, the directory and the environment that it
// expects, and a time-out ends it with its children.
func (s *Server) runInServer(ctx context.Context, command, name, path string) (bool, error) {
	if command == "" {
		return false, nil
	}
	c, err := s.connect(ctx, "postgres")
	if err != nil {
		return false, err
	}
	defer c.Drop()
	limit := commandTime
	if deadline, limited := ctx.Deadline(); limited {
		limit = min(limit, time.Until(deadline))
	}
	// With %r of zeros, a command that also cleans the archive removes nothing.
	command = strings.NewReplacer("%%", "%", "%f", name, "%p", path, "%r", strings.Repeat("0", 24)).Replace(command)
	err = c.Do(ctx, fmt.Sprintf("SET statement_timeout = %d", max(1, limit.Milliseconds())), "COPY (SELECT 1 LIMIT 0) TO PROGRAM "+pgsql.Quote(command))
	if pgsql.HasCode(err, errProgramFailed) { // its text has the command, and that may have a secret
		return false, nil
	}
	return err == nil, err
}

// commands implements [backlog.Archive]. With archive_library, push is empty.
type commands struct {
	s             *Server
	push, restore string
}

func (c *session) commands(ctx context.Context) (commands, error) {
	r, err := c.Row(ctx, `SELECT current_setting('archive_command') AS command
		WHERE current_setting('archive_mode') <> 'off' AND coalesce(current_setting('archive_library', true), '') = ''`)
	restore, unknown := c.restoreCommand(ctx)
	return commands{c.s, r["command"], restore}, errors.Join(err, unknown)
}

func (a commands) Push(ctx context.Context, name, path string) bool {
	ok, _ := a.s.runInServer(ctx, a.push, name, path)
	return ok
}

func (a commands) Fetch(ctx context.Context, name string) []byte {
	if path := backlog.Tested(a.push, name); path != "" {
		if text, err := a.s.data().Owner().ReadFile(path); err == nil {
			return text
		}
	}
	path, err := a.s.fetchBy(ctx, a.restore, name)
	if err != nil {
		return nil
	}
	defer a.s.data().Owner().Remove(path)
	text, _ := a.s.data().Owner().ReadFile(path)
	return text
}

func (s *Server) readyFiles() []string { return backlog.Log{Data: s.o.Data}.Ready() }

func (s *Server) markArchived(names ...string) error {
	return backlog.Log{Data: s.o.Data}.MarkDone(names...)
}

// recorded reads the mark that the log has, and what it takes to make the next one.
func (c *session) recorded(ctx context.Context) (m backlog.Mark, log backlog.Log, r pgsql.Row, err error) {
	r, err = c.Row(ctx, `SELECT current_setting('archive_mode') AS mode, pg_size_bytes(current_setting('wal_segment_size')) AS size,
		current_setting('archive_library', true) AS library,
		pg_sequence_last_value(to_regclass('`+backlogRow+`')) AS mark, CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_flush_lsn() END AS at`)
	mark, _ := strconv.ParseUint(r["mark"], 10, 64)
	size, _ := strconv.ParseUint(r["size"], 10, 64)
	return backlog.Mark(mark), backlog.Log{Data: c.s.o.Data, Segment: size}, r, err
}

// recordBacklog returns the statements that bring the mark up to date, for a commit of solevip's.
// A closing server whose archiver keeps up archives the present file itself, or later as a standby.
// It could not do the latter by a library.
func (c *session) recordBacklog(ctx context.Context, closing bool) (statements []string) {
	was, log, r, _ := c.recorded(ctx)
	at, err := wal.ParseLSN(r["at"])
	if err != nil {
		return nil
	}
	var mark backlog.Mark
	if r["mode"] != "off" {
		if mark = log.Mark(uint64(at)); closing && r["library"] == "" && len(log.Ready()) == 0 {
			mark += backlog.Mark(log.Segment)
		}
	}
	if mark == was {
		return nil
	}
	if r["mark"] == "" {
		statements = []string{createHeartbeat[0], "CREATE SEQUENCE IF NOT EXISTS " + backlogRow + " MINVALUE 0"}
	}
	return append(statements, fmt.Sprintf("SELECT setval('%s', %d)", backlogRow, mark))
}

func stretches(h wal.History) (out []backlog.Stretch) {
	for _, s := range h {
		out = append(out, backlog.Stretch{History: s.Timeline.HistoryFile(), Begin: uint64(s.Begin)})
	}
	return out
}

// inherit has a standby that is about to open archive what the former writer had not. It returns
// from where on.
func (l logs) inherit(ctx context.Context) (backlog.Mark, error) {
	mark, log, r, err := l.here.recorded(ctx)
	if err != nil || r["mode"] != "on" { // with "always" it has archived all along
		return 0, err
	}
	name := func(at uint64) string { return l.name(l.own.History, wal.LSN(at)) }
	has, err := log.Inherit(mark, uint64(l.own.End), stretches(l.own.History), name)
	if mark != 0 && mark.From() < has.From() {
		err = errors.Join(err, l.s.noteGap(name(mark.From()), name(has.From()-1)))
	}
	return has, err
}

func (s *Server) noteGap(first, last string) error {
	s.o.Log.Warn("the WAL archive may have a gap; see solevip db status", "first", first, "last", last)
	return s.data().Write(backlog.GapFile, first+" "+last+"\n")
}

// finishArchiving settles the files that a former writer has not archived: as a standby it archives
// nothing, and deletes them in the end. The writer has taken over those that it had. What fails here
// is kept beside the data, and tried again later. A failure keeps no server from following.
func (l logs) finishArchiving(ctx context.Context) error {
	_, log, r, err := l.here.recorded(ctx)
	if err != nil || r["mode"] != "on" || len(log.Ready()) == 0 {
		return err
	}
	writer, err1 := l.writersNote(ctx)
	archive, err2 := l.here.commands(ctx)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	brief, cancel := context.WithTimeout(ctx, archiveTime)
	defer cancel()
	var owed, settled []string
	for _, name := range log.Ready() {
		end, whole := log.Start(name)
		if whole { // other files need only their timeline
			end += log.Segment
		}
		if _, err := os.Lstat(l.s.data().WALPath(name)); err != nil || !l.theirs.Reaches(wal.TimelineOf(name), wal.LSN(end)) {
			continue
		}
		if log.Covers(writer.Archives, name, stretches(l.theirs)) || (backlog.Late{Data: log.Data, Archive: archive}).Put(brief, name, "pg_wal/"+name) || !backlog.Needed(name) {
			settled = append(settled, name)
		} else {
			owed = append(owed, name)
		}
	}
	if len(owed) > 0 {
		if err := l.keepUnarchived(ctx, owed...); err != nil {
			l.s.o.Log.Error("WAL files neither archived nor kept; take a new base backup", "err", err)
			owed, _ = nil, l.s.noteGap(owed[0], owed[len(owed)-1])
		}
	}
	return log.MarkDone(slices.Concat(settled, owed)...)
}

func (l logs) keepUnarchived(ctx context.Context, names ...string) error {
	ctx, cancel := gauge.Patient(ctx)
	defer cancel()
	files := []salvage.File{salvage.Text(backlog.Readme,
		"The archive did not take these WAL files. The current primary has their commits.\n"+
			"solevip retries archive_command, and deletes each file that the archive has.\n"+
			"Without them the archive has a gap, which no restore can pass. Archive them by hand, or take a new base backup.\n")}
	for _, name := range names {
		files = append(files, salvage.CopyOf(l.s.data(), l.s.data().WALPath(name), l.own.SegmentSize))
	}
	path, err := salvage.Save(ctx, l.s.data(), names[len(names)-1]+local.NotArchived, files)
	if err == nil {
		l.s.o.Log.Warn("WAL files not archived, so they are kept and tried again", "first", names[0], "files", len(names), "kept", path)
	}
	return err
}

// archiver says how the server's archiver stands. A file is inherited if it is of an earlier timeline.
func (c *session) archiver(ctx context.Context) (a backlog.Archiver, inherited bool) {
	ready := c.s.readyFiles()
	waited := c.s.backlog.Waited(time.Now(), ready)
	if waited == 0 {
		return a, false
	}
	r, _ := c.Row(ctx, `SELECT CASE WHEN last_failed_time > coalesce(last_archived_time, '-infinity') THEN last_failed_wal END AS failing,
		CASE WHEN NOT pg_is_in_recovery() THEN pg_walfile_name(pg_current_wal_lsn()) END AS present FROM pg_stat_archiver
		WHERE current_setting('archive_mode') = 'always' OR current_setting('archive_mode') = 'on' AND NOT pg_is_in_recovery()`)
	if r == nil {
		return a, false
	}
	if a.Waited = waited; slices.Contains(ready, r["failing"]) {
		a.Failing = r["failing"]
	}
	return a, wal.TimelineOf(a.Failing) < wal.TimelineOf(r["present"])
}

func (c *session) archiveProblems(ctx context.Context) []database.Problem {
	a, _ := c.archiver(ctx)
	return c.s.backlog.Problems(time.Now(), c.s.o.Data, a)
}

// mendArchive begins an attempt, which goes on beside the steps: the commands may be slow.
func (c *session) mendArchive(ctx context.Context) error {
	s := c.s
	a, inherited := c.archiver(ctx)
	archive, err := c.commands(ctx)
	if err != nil || s.ctx.Err() != nil || !s.backlog.Begin(time.Now()) {
		return err
	}
	s.tending.Go(func() {
		late := backlog.Late{Data: s.o.Data, Archive: archive}
		helped, err := late.Mend(s.ctx, a.Failing, inherited, func() error { return logs{s: s}.keepUnarchived(s.ctx, a.Failing) })
		if a.Failing != "" { // a reload wakes the archiver, which pauses for a minute after failures
			ctx, cancel := context.WithTimeout(s.ctx, commandTime)
			defer cancel()
			err = errors.Join(err, s.with(func(c *session, ctx context.Context) error { return c.Do(ctx, "SELECT pg_reload_conf()") })(ctx))
		}
		if err != nil && s.ctx.Err() == nil {
			s.o.Log.Warn("WAL files not archived; solevip tries again", "err", err)
		}
		s.backlog.End(time.Now(), helped)
	})
	return nil
}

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

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/backlog"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/salvage"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// archive keeps the operator's WAL archive free of gaps when the primary changes.
type archive struct {
	pg      *instance
	conns   *connections
	backlog backlog.Watch
	retries runner.Lane
}

const (
	// archiveTime is how long an old primary tries to archive its files before it saves them.
	archiveTime = 5 * time.Second
	// commandTime bounds one run of archive_command or restore_command.
	commandTime = 20 * time.Second
	// retryTime replaces commandTime in the background, where only a command that hangs must be ended.
	retryTime = 10 * time.Minute

	errProgramFailed = "38000"

	// backlogRow is a sequence beside the heartbeat's, whose value is the primary's [backlog.Mark].
	backlogRow = "solevip.unarchived"
)

// inBackground marks the context of a retry, which holds nothing up.
type inBackground struct{}

// runInServer runs archive_command or restore_command for one file, and reports whether it
// succeeded. The server runs it, so it has the user, the directory and the environment that it
// expects, and a time-out ends it with its children.
func (ar *archive) runInServer(ctx context.Context, command, name, path string) (bool, error) {
	if command == "" {
		return false, nil
	}
	c, err := ar.conns.connect(ctx, "postgres")
	if err != nil {
		return false, err
	}
	defer c.Drop()
	limit := commandTime
	if ctx.Value(inBackground{}) != nil {
		limit = retryTime
	}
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
	archive       *archive
	push, restore string
}

func (ar *archive) commands(ctx context.Context, c *session) (commands, error) {
	r, err := c.Row(ctx, `SELECT current_setting('archive_command') AS command
		WHERE current_setting('archive_mode') <> 'off' AND coalesce(current_setting('archive_library', true), '') = ''`)
	restore, unknown := c.restoreCommand(ctx)
	return commands{ar, r["command"], restore}, errors.Join(err, unknown)
}

func (a commands) Push(ctx context.Context, name, path string) bool {
	ok, _ := a.archive.runInServer(ctx, a.push, name, path)
	return ok
}

func (a commands) Fetch(ctx context.Context, name string) []byte {
	if path := backlog.Tested(a.push, name); path != "" {
		if text, err := a.archive.pg.data().Owner().ReadFile(path); err == nil {
			return text
		}
	}
	path, err := a.archive.fetch(ctx, a.restore, name)
	if err != nil {
		return nil
	}
	defer a.archive.pg.data().Owner().Remove(path)
	text, _ := a.archive.pg.data().Owner().ReadFile(path)
	return text
}

var errNotArchived = errors.New("restore_command doesn't find the file")

// fetch gets a file from the archive, under a name that the server ignores. The caller removes it.
func (ar *archive) fetch(ctx context.Context, command, name string) (path string, err error) {
	fetched := "pg_wal/solevip-fetched-" + name
	path = ar.pg.data().Path(fetched)
	if err := ar.pg.data().Owner().Remove(path); err != nil {
		return "", err
	}
	if ok, err := ar.runInServer(ctx, command, name, fetched); err != nil {
		return "", fmt.Errorf("fetch %s from the archive: %w", name, err)
	} else if _, missing := os.Stat(path); !ok || missing != nil {
		return "", errNotArchived
	}
	return path, nil
}

// readBacklog reads the current mark, and the facts that are needed to compute the next.
func (c *session) readBacklog(ctx context.Context) (m backlog.Mark, log backlog.Log, r pgsql.Row, err error) {
	r, err = c.Row(ctx, `SELECT current_setting('archive_mode') AS mode, pg_size_bytes(current_setting('wal_segment_size')) AS size,
		current_setting('archive_library', true) AS library,
		pg_sequence_last_value(to_regclass('`+backlogRow+`')) AS mark, CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_flush_lsn() END AS at`)
	mark, _ := strconv.ParseUint(r["mark"], 10, 64)
	size, _ := strconv.ParseUint(r["size"], 10, 64)
	return backlog.Mark(mark), backlog.Log{Data: c.pg.o.Data, Segment: size}, r, err
}

// recordBacklog returns the statements that update the mark, for one of solevip's commits. If its
// archiver keeps up, a server that is being demoted archives the current segment itself, or later
// as a standby. The latter is impossible with archive_library.
func (c *session) recordBacklog(ctx context.Context, demoting bool) (statements []string) {
	was, log, r, _ := c.readBacklog(ctx)
	at, err := wal.ParseLSN(r["at"])
	if err != nil {
		return nil
	}
	var mark backlog.Mark
	if r["mode"] != "off" {
		if mark = log.Mark(uint64(at)); demoting && r["library"] == "" && len(log.Ready()) == 0 {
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

// inherit makes a standby archive, after its promotion, what the old primary had not. It returns
// the starting position.
func (l logs) inherit(ctx context.Context) (backlog.Mark, error) {
	mark, log, r, err := l.here.readBacklog(ctx)
	if err != nil || r["mode"] != "on" { // with "always" it has archived all along
		return 0, err
	}
	name := func(at uint64) string { return l.name(l.own.History, wal.LSN(at)) }
	has, err := log.Inherit(mark, uint64(l.own.End), stretches(l.own.History), name)
	if mark != 0 && mark.From() < has.From() {
		err = errors.Join(err, l.archive.noteGap(name(mark.From()), name(has.From()-1)))
	}
	return has, err
}

func (ar *archive) noteGap(first, last string) error {
	ar.pg.o.Log.Warn("the WAL archive may have a gap; see solevip db status", "first", first, "last", last)
	return ar.pg.data().Write(backlog.GapFile, first+" "+last+"\n")
}

// finishArchiving handles the files that an old primary has not archived: as a standby it archives
// nothing, and eventually deletes them. The new primary has taken over those that it had. Files
// that fail here are saved beside the data and retried later, and the server follows anyway.
func (l logs) finishArchiving(ctx context.Context) error {
	_, log, r, err := l.here.readBacklog(ctx)
	if err != nil || r["mode"] != "on" || len(log.Ready()) == 0 {
		return err
	}
	primary, err1 := l.primaryNote(ctx)
	archive, err2 := l.archive.commands(ctx, l.here)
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
		if _, err := os.Lstat(l.pg.data().WALPath(name)); err != nil || !l.theirs.Reaches(wal.TimelineOf(name), wal.LSN(end)) {
			continue
		}
		if log.Covers(primary.Archives, name, stretches(l.theirs)) || (backlog.Late{Data: log.Data, Archive: archive}).Put(brief, name, "pg_wal/"+name) || !backlog.Needed(name) {
			settled = append(settled, name)
		} else {
			owed = append(owed, name)
		}
	}
	if len(owed) > 0 {
		if err := l.keepUnarchived(ctx, owed...); err != nil {
			l.pg.o.Log.Error("WAL files neither archived nor kept; take a new base backup", "err", err)
			owed, _ = nil, l.archive.noteGap(owed[0], owed[len(owed)-1])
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
		files = append(files, salvage.CopyOf(l.pg.data(), l.pg.data().WALPath(name), l.own.SegmentSize))
	}
	path, err := salvage.Save(ctx, l.pg.data(), names[len(names)-1]+local.NotArchived, files)
	if err == nil {
		l.pg.o.Log.Warn("WAL files not archived, so they are kept and tried again", "first", names[0], "files", len(names), "kept", path)
	}
	return err
}

// archiver returns the archiver's state. A file is inherited if it belongs to an earlier timeline.
func (ar *archive) archiver(ctx context.Context, c *session) (a backlog.Archiver, inherited bool) {
	ready := ar.pg.readyFiles()
	waited := ar.backlog.Waited(time.Now(), ready)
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

func (ar *archive) problems(ctx context.Context, c *session) []dbstate.Problem {
	a, _ := ar.archiver(ctx, c)
	return ar.backlog.Problems(time.Now(), ar.pg.o.Data, a)
}

// retry starts an attempt to archive the backlog. It runs in the background, because the commands
// may be slow.
func (ar *archive) retry(ctx context.Context, c *session) error {
	a, inherited := ar.archiver(ctx, c)
	archive, err := ar.commands(ctx, c)
	if err != nil || !ar.backlog.Begin(time.Now()) {
		return err
	}
	_, started := ar.retries.Start(context.Background(), "archive", func(ctx context.Context) {
		ctx = context.WithValue(ctx, inBackground{}, true)
		late := backlog.Late{Data: ar.pg.o.Data, Archive: archive}
		helped, err := late.Fix(ctx, a.Failing, inherited, func() error { return logs{pg: ar.pg}.keepUnarchived(ctx, a.Failing) })
		if a.Failing != "" { // a reload wakes the archiver, which pauses for a minute after failures
			ctx, cancel := context.WithTimeout(ctx, commandTime)
			defer cancel()
			err = errors.Join(err, ar.conns.with(func(c *session, ctx context.Context) error { return c.Do(ctx, "SELECT pg_reload_conf()") })(ctx))
		}
		if err != nil && ctx.Err() == nil {
			ar.pg.o.Log.Warn("WAL files not archived; solevip tries again", "err", err)
		}
		ar.backlog.End(time.Now(), helped)
	})
	if !started {
		ar.backlog.End(time.Now(), false)
	}
	return nil
}

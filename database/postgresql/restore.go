package postgresql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/backlog"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/shutdown"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
	"github.com/solevip/solevip/internal/problem"
)

// noArchive takes the place of restore_command until the server was compared with the writer. A
// server that starts with an archive goes to the newest timeline there. If its own log went another
// way, it doesn't start, or applies foreign records, or drops commits that only it has.
//
// The line is in the settings file only during a start, a comparison or a take-over, so that no
// backup of a working server gets it. It is recognised by its value, because ALTER SYSTEM drops
// comments.
const noArchive = "exit 1 # solevip: not compared with the writer yet"

// guardStart keeps the next start away from the archive, and from timelines that the data can't be
// on. A backup that came without its log needs the archive.
func (s *Server) guardStart(ctx context.Context) error {
	if err := errors.Join(s.writeGuard(false), s.writeLine(noDelay, false)); err != nil { // a step that failed may have left them
		return err
	}
	c, err := s.control(ctx)
	if err != nil || c.Restoring && !s.hasBackupsLog(c) {
		return err
	}
	var foreign []wal.Timeline
	if !c.Restoring {
		_, foreign, err = s.laterTimelines(c)
	}
	for _, id := range foreign {
		err = errors.Join(err, s.user().Remove(s.walFile(id.HistoryFile())))
	}
	if len(foreign) == 0 && !s.reloadsRestoreCommand() { // only a rewind's restart would end the guard
		return err
	}
	command, unknown := s.output(ctx, "postgres", append([]string{"-C", "restore_command"}, s.whereSettingsAre()...)...)
	return errors.Join(err, s.writeGuard(unknown != nil || strings.TrimSpace(command) != ""))
}

// hasBackupsLog reports whether a backup came with its log, from the first file on and without a
// hole. A copy does, and most rewinds do. The writer has the rest.
func (s *Server) hasBackupsLog(c wal.Control) bool {
	label, _ := s.read("backup_label")
	first, _, _ := strings.Cut(waldump.WordAfter(string(label), "(file"), ")")
	info, err1 := os.Lstat(s.walFile(first))
	h, err2 := s.history(c.Timeline())
	if err1 != nil || err2 != nil || info.Size() == 0 {
		return false
	}
	segment := wal.LSN(info.Size())
	start, is := backlog.Log{Segment: uint64(segment)}.Start(first)
	for at, ended := wal.LSN(start), false; is && at < c.Minimum.End; at += segment {
		_, missing := os.Lstat(s.walFile(h.SegmentFile(at, segment)))
		is, ended = missing != nil || !ended, missing != nil
	}
	return is
}

// reloadsRestoreCommand reports whether the server takes another one without a restart: from 14 on.
func (s *Server) reloadsRestoreCommand() bool {
	version, _ := s.read("PG_VERSION")
	return string(version) != "13\n"
}

// writeGuard adds or removes the line with [noArchive].
func (s *Server) writeGuard(on bool) error {
	return s.writeLine(setting{"restore_command", noArchive}, on)
}

// writeLine adds or removes a line that overrides the operator's: the last one for a setting counts.
func (s *Server) writeLine(set setting, on bool) error {
	text, err := s.read(settingsFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	own := set.line() + "\n"
	if !on && !strings.Contains(string(text), own) {
		return nil
	}
	var out strings.Builder
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSuffix(line, "\n") + "\n"; line != own {
			out.WriteString(line)
		}
	}
	if on {
		out.WriteString(own)
	}
	return s.write(settingsFile, out.String())
}

// pauseArchive keeps a running server away from the archive, so that its log stays as it is. The line
// stays until [session.resumeArchive]: each process reads the file for itself, when it gets to it.
func (c *session) pauseArchive(ctx context.Context) error {
	r, err := c.Row(ctx, "SELECT current_setting('restore_command') AS now")
	if err != nil || r["now"] == "" || !c.s.reloadsRestoreCommand() {
		return err
	}
	if err := c.s.writeGuard(true); err != nil {
		return err
	}
	return c.Reload(ctx)
}

// resumeArchive brings the operator's restore_command back.
func (c *session) resumeArchive(ctx context.Context) error {
	if err := c.s.writeGuard(false); err != nil {
		return err
	}
	r, err := c.Row(ctx, "SELECT current_setting('restore_command') AS now")
	if err != nil || r["now"] != noArchive {
		return err
	}
	return c.Reload(ctx)
}

// archivePaused reports a server that may read from the archive again, and doesn't yet. A standby
// that streams right after its start is never compared: it has applied all of its own log by then.
func (s *Server) archivePaused(f facts) []database.Problem {
	if f.set["restore_command"] != noArchive || !s.reloadsRestoreCommand() || f.standby() && f.receiver["status"] != "streaming" {
		return nil
	}
	return []database.Problem{{Code: problem.BeingMended, Text: "restore_command is still off; solevip switches it on again", Mendable: true}}
}

// restoreCommand is the operator's, whether it is in force or not.
func (c *session) restoreCommand(ctx context.Context) (string, error) {
	r, err := c.Row(ctx, "SELECT setting FROM pg_file_settings WHERE lower(name) = 'restore_command' AND setting <> "+pgsql.Quote(noArchive)+" ORDER BY seqno DESC LIMIT 1")
	return r["setting"], err
}

var errNotArchived = errors.New("restore_command doesn't find the file")

// fetch gets a file from the archive, under a name that the server ignores. The caller removes it.
func (s *Server) fetch(ctx context.Context, c *session, name string) (path string, err error) {
	command, err := c.restoreCommand(ctx)
	if err != nil {
		return "", err
	}
	return s.fetchBy(ctx, command, name)
}

func (s *Server) fetchBy(ctx context.Context, command, name string) (path string, err error) {
	fetched := "pg_wal/solevip-fetched-" + name
	path = s.file(fetched)
	if err := s.user().Remove(path); err != nil {
		return "", err
	}
	if ok, err := s.runInServer(ctx, command, name, fetched); err != nil {
		return "", fmt.Errorf("fetch %s from the archive: %w", name, err)
	} else if _, missing := os.Stat(path); !ok || missing != nil {
		return "", errNotArchived
	}
	return path, nil
}

// factsAtRest asks again while a standby is between two rests. It searches its disk and its archive
// about twice a second and after each reload, also when it has applied everything.
func (c *session) factsAtRest(ctx context.Context) (f facts, err error) {
	since := time.Now()
	err = poll.Until(ctx, func() (bool, error) {
		f, err = c.facts(ctx)
		return err != nil || !f.standby() || f.set["restore_command"] == "" && f.receiver != nil || f.settled() || time.Since(since) > 3*time.Second, err
	})
	return f, err
}

// restoreTime is how long a take-over waits for one run of restore_command.
const restoreTime = 2 * time.Second

var errRestoreHangs = errors.New("restore_command doesn't end")

// restoreWatch finds a run of restore_command that began before the archive was paused, and goes on.
type restoreWatch struct {
	command      local.Process
	since, asked time.Time
}

func (w *restoreWatch) hangs(now time.Time, f facts) bool {
	if f.set["restore_command"] != noArchive || now.Sub(w.asked) < 10*pause {
		return false
	}
	applier, _ := strconv.Atoi(f.activity["applier"])
	if p := shutdown.Command(applier); p != w.command || !p.Runs() || strings.Contains(shutdown.Title(p), noArchive) {
		w.command, w.since = p, now
	}
	w.asked = now
	return now.Sub(w.since) >= restoreTime
}

// restartWithoutArchive ends such a run. To kill the command would end the server, too. The standby
// keeps what it has received, and counts as up meanwhile.
func (s *Server) restartWithoutArchive(ctx context.Context) error {
	s.o.Log.Warn("restarting the standby, because its restore_command doesn't end")
	s.lowering.Store(true)
	defer s.lowering.Store(false)
	stop := s.shutdown()
	stop.Within = lastCheckpointTime
	if err := stop.Run(ctx); err != nil {
		return err
	}
	return s.Start(ctx, database.Replica)
}

// resumeOnTimeline brings restore_command back when a standby streams the writer's timeline. Before
// each timeline it would ask the archive first.
func (c *session) resumeOnTimeline(ctx context.Context, f facts, there *session) error {
	if f.set["restore_command"] != noArchive {
		return nil
	}
	theirs, err := there.Row(ctx, "SELECT pg_walfile_name(pg_current_wal_lsn()) AS file")
	if err != nil {
		return err
	}
	brief, cancel := context.WithTimeout(ctx, restoreTime)
	defer cancel()
	_ = poll.Until(brief, func() (bool, error) { // one that is far behind may need the archive
		r, err := c.Row(ctx, "SELECT received_tli AS id FROM pg_stat_wal_receiver WHERE status = 'streaming'")
		return err != nil || r["id"] == fmt.Sprint(uint32(wal.TimelineOf(theirs["file"]))), err
	})
	return c.resumeArchive(ctx)
}

// skipTimelines keeps a promotion from beginning a timeline that the archive has already, as from a
// restore that somebody tried. The promotion can't ask itself: the command may hang, or end the
// server. An empty history file takes the number, and leads the standby nowhere. The returned
// function fills those files, after the promotion.
func (l logs) skipTimelines(ctx context.Context) (fill func() error, err error) {
	archive, err := l.here.commands(ctx)
	found := map[string][]byte{}
	for id := l.own.At(wal.Endless) + 1; err == nil && archive.restore != "" && l.s.reloadsRestoreCommand(); id++ {
		if _, missing := os.Lstat(l.s.walFile(id.HistoryFile())); missing == nil {
			continue
		}
		brief, cancel := context.WithTimeout(ctx, restoreTime)
		text := archive.Fetch(brief, id.HistoryFile())
		if text == nil && brief.Err() != nil {
			l.s.o.Log.Warn("restore_command is too slow, so the new timeline isn't compared with the archive")
		}
		if cancel(); len(text) == 0 {
			break
		}
		found["pg_wal/"+id.HistoryFile()], err = text, l.s.write("pg_wal/"+id.HistoryFile(), "")
	}
	return func() (err error) {
		for name, text := range found {
			err = errors.Join(err, l.s.write(name, string(text)))
		}
		return err
	}, err
}

package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
)

// isolateStart keeps the next start away from the archive, and from timelines that the data can't be
// on. A backup that came without its log needs the archive.
func (s *Server) isolateStart(ctx context.Context) error {
	if err := errors.Join(s.autoconf().BlockArchive(false), s.autoconf().Override(autoconf.NoDelay, false)); err != nil { // a step that failed may have left them
		return err
	}
	c, err := s.programs.Control(ctx)
	if err != nil || c.Restoring && !s.data().HasBackupWAL(c) {
		return err
	}
	var foreign []wal.Timeline
	if !c.Restoring {
		_, foreign, err = s.data().LaterTimelines(c)
	}
	for _, id := range foreign {
		err = errors.Join(err, s.data().Owner().Remove(s.data().WALPath(id.HistoryFile())))
	}
	if len(foreign) == 0 && !s.data().ReloadsRestoreCommand() { // only a rewind's restart would unblock the archive
		return err
	}
	command, unknown := s.programs.Setting(ctx, "restore_command")
	return errors.Join(err, s.autoconf().BlockArchive(unknown != nil || strings.TrimSpace(command) != ""))
}

// pauseArchive keeps a running server away from the archive, so that its log stays as it is. The line
// stays until [session.resumeArchive]: each process reads the file for itself, when it gets to it.
func (c *session) pauseArchive(ctx context.Context) error {
	r, err := c.Row(ctx, "SELECT current_setting('restore_command') AS now")
	if err != nil || r["now"] == "" || !c.s.data().ReloadsRestoreCommand() {
		return err
	}
	if err := c.s.autoconf().BlockArchive(true); err != nil {
		return err
	}
	return c.Reload(ctx)
}

// resumeArchive brings the operator's restore_command back.
func (c *session) resumeArchive(ctx context.Context) error {
	if err := c.s.autoconf().BlockArchive(false); err != nil {
		return err
	}
	r, err := c.Row(ctx, "SELECT current_setting('restore_command') AS now")
	if err != nil || r["now"] != autoconf.NoArchive {
		return err
	}
	return c.Reload(ctx)
}

// archivePaused reports a server that may read from the archive again, and doesn't yet. A standby
// that streams right after its start is never compared: it has applied all of its own log by then.
func (s *Server) archivePaused(f replstate.Facts) []database.Problem {
	if f.Settings["restore_command"] != autoconf.NoArchive || !s.data().ReloadsRestoreCommand() || f.Standby() && f.Receiver["status"] != "streaming" {
		return nil
	}
	return []database.Problem{{Code: problem.BeingMended, Text: "solevip turned restore_command off while this standby rejoined, and turns it on again", Mendable: true}}
}

// restoreCommand is the operator's, whether it is in force or not.
func (c *session) restoreCommand(ctx context.Context) (string, error) {
	r, err := c.Row(ctx, "SELECT setting FROM pg_file_settings WHERE lower(name) = 'restore_command' AND setting <> "+pgsql.Quote(autoconf.NoArchive)+" ORDER BY seqno DESC LIMIT 1")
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
	path = s.data().Path(fetched)
	if err := s.data().Owner().Remove(path); err != nil {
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
func (c *session) factsAtRest(ctx context.Context) (f replstate.Facts, err error) {
	since := time.Now()
	err = poll.Until(ctx, func() (bool, error) {
		f, err = c.facts(ctx)
		return err != nil || !f.Standby() || f.Settings["restore_command"] == "" && f.Receiver != nil || f.Settled() || time.Since(since) > 3*time.Second, err
	})
	return f, err
}

var errRestoreHangs = errors.New("restore_command hangs")

// restartWithoutArchive ends such a run. To kill the command would end the server, too. The standby
// keeps what it has received, and counts as up meanwhile.
func (s *Server) restartWithoutArchive(ctx context.Context) error {
	s.o.Log.Warn("restarting the standby, because its restore_command hangs")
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
func (c *session) resumeOnTimeline(ctx context.Context, f replstate.Facts, there *session) error {
	if f.Settings["restore_command"] != autoconf.NoArchive {
		return nil
	}
	theirs, err := there.Row(ctx, "SELECT pg_walfile_name(pg_current_wal_lsn()) AS file")
	if err != nil {
		return err
	}
	brief, cancel := context.WithTimeout(ctx, replstate.RestoreTime)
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
	for id := l.own.History.At(wal.Endless) + 1; err == nil && archive.restore != "" && l.s.data().ReloadsRestoreCommand(); id++ {
		if _, missing := os.Lstat(l.s.data().WALPath(id.HistoryFile())); missing == nil {
			continue
		}
		brief, cancel := context.WithTimeout(ctx, replstate.RestoreTime)
		text := archive.Fetch(brief, id.HistoryFile())
		if text == nil && brief.Err() != nil {
			l.s.o.Log.Warn("restore_command is too slow; promoting without checking the archive for newer timelines",
				"next", "if a restored server ever wrote to this archive, check that no other .history file there has the new timeline's number")
		}
		if cancel(); len(text) == 0 {
			break
		}
		found["pg_wal/"+id.HistoryFile()], err = text, l.s.data().Write("pg_wal/"+id.HistoryFile(), "")
	}
	return func() (err error) {
		for name, text := range found {
			err = errors.Join(err, l.s.data().Write(name, string(text)))
		}
		return err
	}, err
}

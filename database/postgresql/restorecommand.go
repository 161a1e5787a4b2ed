package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
)

// isolateStart keeps the next start from reading the archive, and from timelines that the data
// can't be on. Only an operator's recovery and a backup without its own WAL need the archive.
func (p *process) isolateStart(ctx context.Context) error {
	if err := errors.Join(p.pg.autoconf().BlockArchive(false), p.pg.autoconf().Override(autoconf.NoDelay, false)); err != nil { // a step that failed may have left them
		return err
	}
	if p.pg.data().RecoveryRequested() || p.pg.data().Recovering() {
		return p.pg.beginRecovery()
	}
	c, err := p.pg.programs.Control(ctx)
	if err == nil && c.Primary && !c.Restoring {
		err = p.pg.clearTarget(ctx)
	}
	if err != nil || c.Restoring && !p.pg.data().HasBackupWAL(c) {
		return err
	}
	var foreign []wal.Timeline
	if !c.Restoring {
		_, foreign, err = p.pg.data().LaterTimelines(c)
	}
	for _, id := range foreign {
		err = errors.Join(err, p.pg.data().Owner().Remove(p.pg.data().WALPath(id.HistoryFile())))
	}
	// On version 13 only a restart unblocks the archive again. A rewind brings one, and so does the
	// rebuild that a new member is waiting for. The archive is another system's until then.
	newMember := c.Primary && !c.Restoring && p.pg.data().StartsAsStandby() && !p.pg.data().HasNote()
	if len(foreign) == 0 && !newMember && !p.pg.data().ReloadsRestoreCommand() {
		return err
	}
	if p.lifecycle.restoresNothing.Swap(false) && p.lifecycle.handedOver.Load() != nil {
		return err // commits wait for this start, so it saves the program
	}
	command, unknown := p.pg.programs.Setting(ctx, "restore_command")
	return errors.Join(err, p.pg.autoconf().BlockArchive(unknown != nil || strings.TrimSpace(command) != ""))
}

// pauseArchive keeps a running server from reading the archive, so that its WAL stays as it is. The
// line stays until [session.resumeArchive], because each process reloads the file in its own time.
func (c *session) pauseArchive(ctx context.Context) error {
	r, err := c.Row(ctx, "SELECT current_setting('restore_command') AS now")
	if err != nil || r["now"] == "" || !c.pg.data().ReloadsRestoreCommand() {
		return err
	}
	if err := c.pg.autoconf().BlockArchive(true); err != nil {
		return err
	}
	return c.Reload(ctx)
}

// resumeArchive brings the operator's restore_command back.
func (c *session) resumeArchive(ctx context.Context) error {
	if err := c.pg.exclusively(ctx, func() error { return c.pg.autoconf().BlockArchive(false) }); err != nil {
		return err
	}
	r, err := c.Row(ctx, "SELECT current_setting('restore_command') AS now")
	if err != nil || r["now"] != autoconf.NoArchive {
		return err
	}
	return c.Reload(ctx)
}

// resumeOnTimeline brings restore_command back when a standby streams the primary's timeline.
// Before each timeline it would ask the archive first.
func (c *session) resumeOnTimeline(ctx context.Context, f replstate.Facts, there *session) error {
	if f.Settings["restore_command"] != autoconf.NoArchive {
		return nil
	}
	theirs, err := there.Row(ctx, "SELECT pg_walfile_name(pg_current_wal_lsn()) AS file")
	if err != nil {
		return err
	}
	poll.Briefly(ctx, replstate.RestoreTime, func() (bool, error) { // one that is far behind may need the archive
		r, err := c.Row(ctx, "SELECT received_tli AS id FROM pg_stat_wal_receiver WHERE status = 'streaming'")
		return err != nil || r["id"] == fmt.Sprint(uint32(wal.TimelineOf(theirs["file"]))), err
	})
	return c.resumeArchive(ctx)
}

// paused reports a server that may read from the archive again, and doesn't yet. A standby
// that streams right after its start is never compared: it has applied all of its own WAL by then.
func (ar *archive) paused(f replstate.Facts) []dbstate.Problem {
	if f.Settings["restore_command"] != autoconf.NoArchive || !ar.pg.data().ReloadsRestoreCommand() || f.Standby() && f.Receiver["status"] != "streaming" {
		return nil
	}
	return []dbstate.Problem{{Code: problem.BeingFixed, Text: "solevip turned restore_command off while this standby rejoined, and turns it on again", Fixable: true}}
}

// restoreCommand returns the operator's restore_command, whether it is in force or not.
func (c *session) restoreCommand(ctx context.Context) (string, error) {
	r, err := c.Row(ctx, "SELECT setting FROM pg_file_settings WHERE lower(name) = 'restore_command' AND setting <> "+pgsql.Quote(autoconf.NoArchive)+" ORDER BY seqno DESC LIMIT 1")
	return r["setting"], err
}

var errRestoreHangs = errors.New("restore_command hangs")

// restartWithoutArchive ends a restore_command that hangs. Killing the command would end the server
// too. The standby keeps what it has received, and counts as up meanwhile.
func (p *process) restartWithoutArchive(ctx context.Context) error {
	p.pg.o.Log.Warn("restarting the standby, because its restore_command hangs")
	p.lifecycle.restarting.Store(true)
	defer p.lifecycle.restarting.Store(false)
	stop := p.shutdown()
	stop.Within = lastCheckpointTime
	if err := stop.Run(ctx); err != nil {
		return err
	}
	return p.Start(ctx, database.Replica)
}

// skipTimelines keeps a promotion from choosing a timeline that is already in the archive, for
// example from a test restore. The server must not check that itself: the command may hang, or end
// the server. An empty history file reserves the number, and the standby doesn't follow it. The
// returned function fills those files after the promotion.
func (l logs) skipTimelines(ctx context.Context) (fill func() error, err error) {
	archive, err := l.archive.commands(ctx, l.here)
	found := map[string][]byte{}
	for id := l.own.History.At(wal.Endless) + 1; err == nil && archive.restore != "" && l.pg.data().ReloadsRestoreCommand(); id++ {
		if _, missing := os.Lstat(l.pg.data().WALPath(id.HistoryFile())); missing == nil {
			continue
		}
		brief, cancel := context.WithTimeout(ctx, replstate.RestoreTime)
		text := archive.Fetch(brief, id.HistoryFile())
		if text == nil && brief.Err() != nil {
			l.pg.o.Log.Warn("restore_command is too slow; promoting without checking the archive for newer timelines",
				"next", "if a restored server ever wrote to this archive, check that no other .history file there has the new timeline's number")
		}
		if cancel(); len(text) == 0 {
			break
		}
		found["pg_wal/"+id.HistoryFile()], err = text, l.pg.data().Write("pg_wal/"+id.HistoryFile(), "")
	}
	return func() (err error) {
		for name, text := range found {
			err = errors.Join(err, l.pg.data().Write(name, string(text)))
		}
		return err
	}, err
}

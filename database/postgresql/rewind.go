package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/tablespace"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/proc"
)

// own are files in the data directory that aren't part of the data. pg_rewind and pg_basebackup
// bring the writer's.
var own = []string{"*.conf", "*.crt", "*.key", "*.pem"}

var errRuined = errors.New("pg_rewind was interrupted, so the server needs a rebuild: solevip db rebuild")

var rewinding = database.Problem{
	Code: problem.ServerDown, Text: "PostgreSQL is stopped while pg_rewind runs", Warns: true,
	Remedy: "wait; solevip starts the server as a replica afterwards",
}

var errNotRewound = errors.New("pg_rewind can't rewind the data, so the server needs a rebuild: solevip db rebuild")

// rewind takes the data back to where their log and the writer's parted, and starts the server with
// them.
func (l logs) rewind(ctx context.Context, writer database.Peer) error {
	s, c, there := l.s, l.here, l.there
	if err := l.mayRewind(ctx); err != nil {
		return err
	}
	password := c.passwordAt(ctx, there)
	ctx, release := gauge.Patient(ctx) // checkpoints take minutes
	defer release()
	if err := there.notedItsTimeline(ctx, writer); err != nil {
		return err
	}
	if _, err := s.Settings(ctx); err != nil { // it notes where the settings are, which the data won't say afterwards
		s.o.Log.Debug("settings not read before the rewind", "err", err)
	}
	options, err := c.archiveOptions(ctx)
	if err != nil {
		return err
	}
	via, err := s.relay(ctx, password, writer)
	if err != nil {
		return err
	}
	defer via.Close()
	if err := c.stopAtItsEnd(ctx); err != nil {
		return err
	}
	s.rewinds.Store(true)
	defer s.rewinds.Store(false)
	command := s.programs.Command("pg_rewind", nil, append(options, "--target-pgdata="+s.o.Data, "--source-server="+via.Source())...)
	if err := l.rehearse(ctx, command, password); err != nil { // the data are as they were
		return errors.Join(fmt.Errorf("%w: %w", errNotRewound, err), s.bringBack(), s.Start(ctx, database.Writer))
	}
	if err := s.putAside(); err != nil {
		return errors.Join(err, s.bringBack(), s.Start(ctx, database.Writer))
	}
	long, cancel := gauge.Guarded(context.WithoutCancel(ctx)) // whoever waits: half of a rewind ruins the data
	defer cancel()
	if err := install.RunRewind(long, command, password, "--progress"); err != nil {
		return fmt.Errorf("%w: %w", errRuined, err)
	}
	if c, err := s.programs.Control(long); err == nil && !c.Restoring { // it saw no difference, and changed nothing
		return errors.Join(errNotRewound, s.bringBack(), s.Start(ctx, database.Writer))
	}
	// The writer archives its files itself. A second attempt from here would fail for good.
	if err := errors.Join(s.data().Write(datadir.StandbyFile, ""), s.data().NewIncarnation(), s.markArchived(s.readyFiles()...)); err != nil {
		return err
	}
	if err := s.bringBack(); err != nil {
		return err
	}
	// Pages came while the writer went on. Until the server has the log of that time, it answers
	// nobody.
	source := conninfo(writer, standbys.ReplicaPrefix+s.data().Note().Life) + s.tlsWords()
	if err := errors.Join(s.data().WritePassword(password), s.autoconf().Configure(autoconf.Set("primary_conninfo", source), autoconf.Set("primary_slot_name", ""), autoconf.Set("synchronous_standby_names", ""))); err != nil {
		return err
	}
	// An idle writer sends the last of that only with its next commit.
	if err := there.Do(ctx, "SET LOCAL synchronous_commit = local; SELECT pg_logical_emit_message(true, 'solevip', 'rewound')"); err != nil {
		s.o.Log.Debug("no commit on the primary after the rewind", "err", err)
	}
	return s.recover(ctx)
}

// mayRewind removes what pg_rewind would fail at half-way, or delete because the writer lacks it.
func (l logs) mayRewind(ctx context.Context) error {
	swap := l.s.exchange()
	if swap.OnTrial { // the old data are still inside
		return &database.Extra{Positions: l.own.End.String(), Detail: "the backup has left the primary's timeline"}
	}
	rows, err := l.there.Rows(ctx, "SELECT oid, spcname, pg_tablespace_location(oid) AS dir FROM pg_tablespace WHERE spcname NOT IN ('pg_default', 'pg_global')")
	swap.ShareLostAndFound()
	return cmp.Or(err, tablespace.Lacking(swap, spacesIn(rows)), swap.MoveKeptOut())
}

// rehearse makes sure that pg_rewind can do its work on the stopped server. That program goes by the
// timeline of the last checkpoint. It does nothing if the writer's has the same number, and before
// version 16 it misreads a server that has left that timeline. A new timeline mends both.
func (l logs) rehearse(ctx context.Context, command proc.Command, password string) error {
	gauge.Work(ctx, "preparing for pg_rewind")
	defer gauge.Watch(ctx, l.s.diskWork)()
	c, err := l.s.programs.Control(ctx)
	if err != nil {
		return err
	}
	own, theirs := l.own.History.At(wal.Endless), l.theirs.At(wal.Endless)
	for misread := c.Checkpoint.Timeline != own; misread || own == theirs; misread = false {
		if own, err = l.s.beginTimeline(ctx, own); err != nil {
			return err
		}
	}
	if len(l.s.exchange().OwnLinks()) > 0 { // it fails at them, too
		if err := l.s.putAside(); err != nil {
			return err
		}
	}
	return install.RunRewind(ctx, command, password, "--dry-run")
}

// beginTimeline ends a stopped standby's recovery in single-user mode, which no client can reach.
// The archive learns nothing of that timeline.
func (s *Server) beginTimeline(ctx context.Context, from wal.Timeline) (wal.Timeline, error) {
	const recoveryFile = "recovery.signal" // standby.signal outranks it, so a crash leaves a standby
	if err := errors.Join(s.isolateStart(ctx), s.autoconf().BlockArchive(false), s.data().Write(recoveryFile, ""), os.RemoveAll(s.data().Path(datadir.StandbyFile))); err != nil {
		return 0, err
	}
	args := append([]string{"--single"}, s.programs.ServerArgs()...)
	for _, set := range []string{"restore_command=" + autoconf.NoArchive, "recovery_end_command=", "recovery_min_apply_delay=0", "archive_mode=off", "hot_standby=off"} {
		args = append(args, "-c", set)
	}
	_, err := s.programs.Output(ctx, "postgres", append(args, "postgres")...)
	if err := errors.Join(err, s.data().Write(datadir.StandbyFile, ""), os.RemoveAll(s.data().Path(recoveryFile))); err != nil {
		return 0, err
	}
	c, err := s.programs.Control(ctx)
	if err == nil && c.Timeline() <= from {
		err = fmt.Errorf("the server stays on timeline %d", from)
	}
	return c.Timeline(), err
}

// archiveOptions let pg_rewind fetch the files of this server's log that only the archive still has.
// Before version 15 it finds restore_command only if the settings are in the data directory.
func (c *session) archiveOptions(ctx context.Context) ([]string, error) {
	if err := c.s.autoconf().BlockArchive(false); err != nil {
		return nil, err
	}
	command, err := c.restoreCommand(ctx)
	if err != nil || command == "" {
		return nil, err
	}
	r, err := c.Row(ctx, `SELECT current_setting('config_file') AS file, current_setting('server_version_num')::int >= 150000 AS recent,
		current_setting('config_file') = current_setting('data_directory') || '/postgresql.conf' AS inside`)
	switch {
	case r["inside"] == "t":
		return []string{"--restore-target-wal"}, nil
	case r["recent"] == "t":
		return []string{"--restore-target-wal", "--config-file=" + r["file"]}, nil
	}
	return nil, err
}

// putAside copies the server's own files to where a rewind doesn't reach. Files take the place of
// links meanwhile: pg_rewind refuses a link where the writer has a file.
func (s *Server) putAside() error {
	if s.data().RewindUnfinished() {
		return nil
	}
	if err := s.exchange().SaveOwn(s.data().RewindDir()); err != nil {
		return err
	}
	owner := local.OwnerOf(s.o.Data)
	for _, link := range s.exchange().OwnLinks() {
		text, _ := owner.ReadFile(link) // the server can't use one that leads nowhere
		if err := owner.WriteFile(link, text); err != nil {
			return err
		}
	}
	return nil
}

// bringBack ends a rewind, if one has begun.
func (s *Server) bringBack() error {
	if !s.data().RewindUnfinished() {
		return nil
	}
	if err := s.exchange().RestoreOwn(s.data().RewindDir()); err != nil {
		return err
	}
	return os.RemoveAll(s.data().RewindDir())
}

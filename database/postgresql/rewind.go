package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/backlog"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/relay"
	"github.com/solevip/solevip/database/postgresql/internal/slotsync"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/tablespace"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
)

// rewinder finds a standby's errant transactions, and removes them with pg_rewind if that is safe.
type rewinder struct {
	pg        *instance
	conns     *connections
	lifecycle *lifecycle
	replicas  *replicas
	archive   *archive
	process   *process
	slots     *slotsync.Syncer
}

var errRuined = errors.New("pg_rewind was interrupted, so the server needs a rebuild: solevip db rebuild")

var rewinding = dbstate.Problem{
	Code: problem.ServerDown, Text: "PostgreSQL is stopped while pg_rewind runs", Warns: true,
	Remedy: "wait; solevip starts the server as a replica afterwards",
}

var errNotRewound = errors.New("pg_rewind can't rewind the data, so the server needs a rebuild: solevip db rebuild")

// rewind takes the data back to where their WAL diverged from the primary's, and starts the server.
func (rw *rewinder) rewind(ctx context.Context, l logs, primary dbstate.Peer) error {
	c, there := l.here, l.there
	if err := l.mayRewind(ctx); err != nil {
		return err
	}
	password := rw.conns.passwordAt(ctx, c, there)
	ctx, release := gauge.Patient(ctx) // checkpoints take minutes
	defer release()
	if err := there.awaitFirstCheckpoint(ctx, primary); err != nil {
		return err
	}
	if _, err := rw.conns.readSettings(ctx); err != nil { // records the configuration file's path, which the rewind erases
		rw.pg.o.Log.Debug("settings not read before the rewind", "err", err)
	}
	options, err := c.archiveOptions(ctx)
	if err != nil {
		return err
	}
	restore, err := c.restoreCommand(ctx)
	if err != nil {
		return err
	}
	via, err := rw.relay(ctx, password, primary)
	if err != nil {
		return err
	}
	defer via.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	copySlots := rw.slots.Rewinding(ctx, f, there)
	if err := rw.stopAtWALEnd(ctx, c); err != nil {
		return err
	}
	failpoint.Reach("postgresql.rewind.stopped")
	rw.lifecycle.rewinds.Store(true)
	defer rw.lifecycle.rewinds.Store(false)
	command := rw.pg.programs.Command("pg_rewind", nil, append(options, "--target-pgdata="+rw.pg.o.Data, "--source-server="+via.Source())...)
	if err := rw.dryRun(ctx, l, command, password); err != nil { // the data are as they were
		return errors.Join(fmt.Errorf("%w: %w", errNotRewound, err), rw.restoreOwnFiles(), rw.process.Start(ctx, database.Primary))
	}
	if err := rw.saveOwnFiles(ctx); err != nil {
		return errors.Join(err, rw.restoreOwnFiles(), rw.process.Start(ctx, database.Primary))
	}
	failpoint.Reach("postgresql.rewind.own-files-saved")
	long, cancel := gauge.Guarded(context.WithoutCancel(ctx)) // an interrupted rewind corrupts the data
	defer cancel()
	if err := install.RunRewind(long, command, password, "--progress"); err != nil {
		return fmt.Errorf("%w: %w", errRuined, err)
	}
	failpoint.Reach("postgresql.rewind.rewound")
	if c, err := rw.pg.programs.Control(long); err == nil && !c.Restoring { // it saw no difference, and changed nothing
		return errors.Join(errNotRewound, rw.restoreOwnFiles(), rw.process.Start(ctx, database.Primary))
	}
	// The primary archives its files itself. A second attempt from here would fail for good.
	if err := errors.Join(rw.pg.data().Write(datadir.StandbyFile, ""), rw.pg.data().NewIncarnation(), backlog.Log{Data: rw.pg.o.Data}.MarkDone(rw.pg.readyFiles()...)); err != nil {
		return err
	}
	if err := rw.pg.exchange().RestoreOwn(rw.pg.data().RewindDir()); err != nil {
		return err
	}
	failpoint.Reach("postgresql.rewind.own-files-restored")
	// The primary kept writing while pages were copied. The server accepts no connections until it
	// has replayed that WAL.
	tls, err := rw.conns.findReceiverTLS(ctx, password, primary.Address, there.Conn().Way)
	if err != nil {
		return err
	}
	source := conninfo(primary, standbys.ReplicaPrefix+rw.pg.data().Note().RunID) + tls
	if err := errors.Join(rw.pg.data().WritePassword(password), rw.pg.autoconf().Configure(autoconf.Set("primary_conninfo", source), autoconf.Set("primary_slot_name", ""), autoconf.Set("synchronous_standby_names", ""))); err != nil {
		return err
	}
	// An idle primary sends the last of that only with its next commit.
	if err := there.Do(ctx, "SET LOCAL synchronous_commit = local; SELECT pg_logical_emit_message(true, 'solevip', 'rewound')"); err != nil {
		rw.pg.o.Log.Debug("no commit on the primary after the rewind", "err", err)
	}
	if err := rw.pg.data().RemoveRewindDir(); err != nil { // without a source the server would never become consistent
		return err
	}
	failpoint.Reach("postgresql.rewind.source-set")
	copySlots()
	if err := rw.startRewound(ctx, l, restore != ""); err != nil {
		return err
	}
	runner.AnnounceRewind(ctx)
	return nil
}

// mayRewind removes what pg_rewind would fail at half-way, or delete because the primary lacks it.
func (l logs) mayRewind(ctx context.Context) error {
	swap := l.pg.exchange()
	if swap.OnTrial { // the old data are still inside
		return &database.Errant{Positions: l.own.End.String(), Detail: "the backup has left the primary's timeline"}
	}
	rows, err := l.there.Rows(ctx, "SELECT oid, spcname, pg_tablespace_location(oid) AS dir FROM pg_tablespace WHERE spcname NOT IN ('pg_default', 'pg_global')")
	swap.ShareLostAndFound()
	return cmp.Or(err, tablespace.Lacking(swap, spacesIn(rows)), swap.MoveKeptOut())
}

// checkpointTime limits the waits for a checkpoint before a rewind, whose progress can't be
// observed.
const checkpointTime = time.Hour

// awaitFirstCheckpoint waits for the primary's first checkpoint on its timeline. Until then
// pg_rewind before version 16 sees no divergence.
func (c *session) awaitFirstCheckpoint(ctx context.Context, primary dbstate.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, checkpointTime)
	defer cancel()
	gauge.Wait(ctx, "the rewind waits for a checkpoint on "+primary.Node)
	defer gauge.Work(ctx, "preparing for pg_rewind")
	return poll.Until(ctx, func() (bool, error) {
		r, err := c.Row(ctx, `SELECT CASE WHEN current_setting('server_version_num')::int >= 160000 THEN true ELSE
			left(pg_walfile_name(pg_current_wal_lsn()), 8) = (SELECT lpad(upper(to_hex(timeline_id)), 8, '0') FROM pg_control_checkpoint()) END AS noted`)
		if err != nil || r["noted"] == "t" {
			return true, err
		}
		return false, fmt.Errorf("%s has not completed a checkpoint since its promotion", primary.Node)
	})
}

// stopAtWALEnd stops a standby. pg_rewind takes the end of the WAL from the control file, and a
// shutdown records the true end only if no restartpoint is left to make.
func (rw *rewinder) stopAtWALEnd(ctx context.Context, c *session) error {
	ctx, cancel := context.WithTimeout(ctx, checkpointTime)
	defer cancel()
	gauge.Wait(ctx, "running a checkpoint before pg_rewind")
	defer gauge.Work(ctx, "preparing for pg_rewind")
	if err := c.Do(ctx, "CHECKPOINT"); err != nil {
		return err
	}
	return rw.process.Shutdown(ctx)
}

// relay opens pg_rewind's connection to the primary.
func (rw *rewinder) relay(ctx context.Context, password string, primary dbstate.Peer) (*relay.Relay, error) {
	return relay.Open(ctx, rw.pg.uid, func(ctx context.Context) (*kept.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, kept.LoginTime)
		defer cancel()
		there, err := rw.conns.login(ctx, password, primary)
		if err != nil {
			return nil, fmt.Errorf("the database server on %s (%s): %w", primary.Node, primary.Address, err)
		}
		if err := there.Do(ctx, announceRewind); err != nil {
			there.Conn().Drop()
			return nil, err
		}
		return there.Conn(), nil
	})
}

// A rewind holds a shared advisory lock on the primary, by which a switchover knows to wait. The
// primary ends that session within 20 s if the other machine has died.
const (
	rewindLockClass, rewindLockKey = "1936682085", "1920429668" // "sole" and "rwnd" in ASCII

	announceRewind = "SET tcp_keepalives_idle = 5; SET tcp_keepalives_interval = 3; SET tcp_keepalives_count = 5; " +
		"SELECT pg_try_advisory_lock_shared(" + rewindLockClass + ", " + rewindLockKey + ")"
	findRewind = "SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 2 AND classid = " +
		rewindLockClass + " AND objid = " + rewindLockKey
)

func (p *probe) FeedsRewind(ctx context.Context) (bool, error) {
	c, err := p.conns.session(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	rows, err := c.Rows(ctx, findRewind)
	return len(rows) > 0, err
}

// dryRun makes sure that pg_rewind can work on the stopped server. It uses the timeline of the last
// checkpoint. It does nothing if the primary's has the same number, and before version 16 it
// misreads a server that has left that timeline. A new timeline fixes both.
func (rw *rewinder) dryRun(ctx context.Context, l logs, command proc.Command, password string) error {
	gauge.Work(ctx, "preparing for pg_rewind")
	defer gauge.Watch(ctx, rw.pg.diskWork)()
	c, err := rw.pg.programs.Control(ctx)
	if err != nil {
		return err
	}
	own, theirs := l.own.History.At(wal.Endless), l.theirs.At(wal.Endless)
	for misread := c.Checkpoint.Timeline != own; misread || own == theirs; misread = false {
		if own, err = rw.beginTimeline(ctx, own); err != nil {
			return err
		}
	}
	if len(rw.pg.exchange().OwnLinks()) > 0 { // the dry run fails on links, too
		if err := rw.saveOwnFiles(ctx); err != nil {
			return err
		}
	}
	return install.RunRewind(ctx, command, password, "--dry-run")
}

// beginTimeline ends a stopped standby's recovery in single-user mode, which no client can reach.
// The archive learns nothing of that timeline.
func (rw *rewinder) beginTimeline(ctx context.Context, from wal.Timeline) (wal.Timeline, error) {
	const recoveryFile = datadir.RecoveryFile // standby.signal outranks it, so a crash leaves a standby
	if err := errors.Join(rw.process.isolateStart(ctx), rw.pg.autoconf().BlockArchive(false),
		rw.pg.data().Write(recoveryFile, datadir.OwnRecovery),
		rw.pg.data().Remove(datadir.StandbyFile)); err != nil {
		return 0, err
	}
	args := append([]string{"--single"}, rw.pg.programs.ServerArgs()...)
	for _, set := range []string{"restore_command=" + autoconf.NoArchive, "recovery_end_command=", "recovery_min_apply_delay=0", "archive_mode=off", "hot_standby=off"} {
		args = append(args, "-c", set)
	}
	_, err := rw.pg.programs.Output(ctx, "postgres", append(args, "postgres")...)
	if err := errors.Join(err, rw.pg.data().Write(datadir.StandbyFile, ""),
		rw.pg.data().Remove(recoveryFile)); err != nil {
		return 0, err
	}
	c, err := rw.pg.programs.Control(ctx)
	if err == nil && c.Timeline() <= from {
		err = fmt.Errorf("the server stays on timeline %d", from)
	}
	return c.Timeline(), err
}

// archiveOptions let pg_rewind fetch the files of this server's WAL that only the archive still
// has. Before version 15 it finds restore_command only if the settings are in the data directory.
func (c *session) archiveOptions(ctx context.Context) ([]string, error) {
	if err := c.pg.autoconf().BlockArchive(false); err != nil {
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

// saveOwnFiles copies the server's own files to where a rewind doesn't reach. Files take the place
// of links meanwhile: pg_rewind refuses a link where the primary has a file.
func (rw *rewinder) saveOwnFiles(ctx context.Context) error {
	if rw.pg.data().RewindUnfinished() {
		return nil
	}
	if err := rw.pg.exchange().SaveOwn(rw.pg.data().RewindDir()); err != nil {
		return err
	}
	if err := rw.pg.exchangeWithLogs(ctx).SaveLogs(rw.pg.data().RewindDir()); err != nil {
		rw.pg.o.Log.Warn("could not save the server's log files; pg_rewind replaces them", "err", err)
	}
	owner := local.OwnerOf(rw.pg.o.Data)
	for _, link := range rw.pg.exchange().OwnLinks() {
		text, _ := owner.ReadFile(link) // the server can't use one that leads nowhere
		if err := owner.WriteFile(link, text); err != nil {
			return err
		}
	}
	return nil
}

// restoreOwnFiles ends a rewind, if one has begun.
func (rw *rewinder) restoreOwnFiles() error {
	if !rw.pg.data().RewindUnfinished() {
		return nil
	}
	if err := rw.pg.exchange().RestoreOwn(rw.pg.data().RewindDir()); err != nil {
		return err
	}
	return rw.pg.data().RemoveRewindDir()
}

package mariadb

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/mysqlblocks"
	"github.com/solevip/solevip/internal/private"
)

// catchUp applies all that the server has received, also before its last restart.
func (ro *role) catchUp(ctx context.Context) (dbstate.State, error) {
	state, err := ro.catchUpAsIs(ctx)
	if !mysqlbase.Is(err, errReplicaFiles) {
		return state, err
	}
	if err := ro.replayer.restartWithoutPosition(ctx); err != nil {
		return state, err
	}
	return ro.catchUpAsIs(ctx)
}

func (ro *role) catchUpAsIs(ctx context.Context) (state dbstate.State, err error) {
	err = ro.db.withFacts(ctx, func(c *session, f facts) (err error) {
		if f.writable() {
			if err := ro.Demote(ctx, false); err != nil {
				return err
			}
		}
		if f.replica == nil && !ro.replayer.isStoppedReplica(f) {
			f, err = c.facts(ctx)
			state = ro.probe.state(f)
			return err
		}
		incarnation, hadSource := ro.probe.incarnation(f), f.replica != nil
		if err := ro.host.TakeOver(ctx, c.Session, writesLocked, func() error { return ro.applyAll(ctx, c, f) }); err != nil {
			return err
		}
		if f, err = c.facts(ctx); err != nil {
			return err
		}
		if now := ro.probe.incarnation(f); now != incarnation && hadSource {
			return errors.New("the replica lost its relay log: the server or its replication threads were restarted during the promotion")
		}
		state = ro.probe.state(f)
		return nil
	})
	return state, err
}

// applyAll ends with the receiver stopped and all that it had received applied. It stops the receiver
// only when the applier is known to work. The server discards the relay log when it starts one of
// these threads after both were stopped.
func (ro *role) applyAll(ctx context.Context, c *session, f facts) error {
	receives, applies := f.replica.receives(), f.replica.applies()
	if !receives && !applies || f.replica.replays() {
		if err := ro.replayer.replay(ctx, c); err != nil {
			return err
		}
		now, err := c.variables(ctx)
		if err != nil || !f.replica.left(now.set["gtid_slave_pos"]) {
			return err
		}
		return fmt.Errorf("the relay log is missing transactions that the replica has received (applied %s, received %s)",
			now.set["gtid_slave_pos"], f.replica["gtid_io_pos"])
	}
	if f.set["rpl_semi_sync_master_enabled"] == "ON" { // the applier would wait for an answer that never comes
		if err := ro.db.setSemiSync(ctx, false); err != nil {
			return err
		}
	}
	if !applies {
		if err := f.refuseFilters(); err != nil {
			return err
		}
		if err := ro.sqlThread.start(ctx, c, f); err != nil {
			return err
		}
	}
	// What is there is applied first, so that an applier that fails leaves the receiver running,
	// and with it all that was received. A primary that still runs may send more meanwhile.
	if err := c.applied(ctx); err != nil || !receives {
		return err
	}
	if err := c.stopReceiver(ctx, f); err != nil {
		return err
	}
	failpoint.Reach("mariadb.promote.receiver-stopped")
	return c.applied(ctx)
}

// stopConnectTime is how long a receiver that stops may try to reach its source.
const stopConnectTime = 50 * time.Millisecond

// stopReceiver doesn't wait for a source that is dead. A receiver that acknowledges connects to its
// source once more, only to end its session there, and gives up after a whole second at the earliest.
// A source that lives ends that session by itself, at its next heartbeat.
func (c *session) stopReceiver(ctx context.Context, f facts) error {
	abort := func() error {
		if err := f.process.Disconnect(f.replica.source()); err != nil {
			c.db.o.Log.Debug("could not interrupt the I/O thread's connection to the previous primary", "err", err)
		}
		return nil
	}
	return meanwhile(stopConnectTime, abort, func() error {
		return c.Do(ctx, "SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1", "STOP SLAVE IO_THREAD")
	})
}

// applied waits until all that was received before the call is applied. It compares positions, because
// a thread that "has read all relay log" may have passed it to workers that are still busy.
func (c *session) applied(ctx context.Context) error {
	before, err := c.replica(ctx)
	if err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, err := c.replica(ctx)
		if err != nil {
			return true, err
		}
		now, err := c.Row(ctx, "SELECT @@global.gtid_slave_pos AS at")
		switch {
		case err != nil:
			return true, err
		case !before.left(now["at"]) || !r.left(now["at"]):
			return true, nil
		case r.paused() || !r.applies() && r["last_sql_errno"] == errReadOnlyTransaction:
			err := c.startApplier(ctx, "START SLAVE SQL_THREAD") // a backup tool has stopped or restarted it
			return err != nil, err
		case r["slave_sql_running"] == "No":
			return true, fmt.Errorf("the replica can't apply its relay log (applied %s, received %s): %w", now["at"], r["gtid_io_pos"], r.whyStopped())
		}
		return false, fmt.Errorf("the replica is still applying its relay log (applied %s, received %s): %s", now["at"], r["gtid_io_pos"], r["slave_sql_running_state"])
	})
}

func (r replica) whyStopped() error {
	if text := r["last_sql_error"]; text != "" {
		return private.Attach(errors.New(text), mysqlbase.ApplierMessage(r))
	}
	return errors.New("the replication SQL thread was stopped")
}

// Promote resets the replica's configuration before any write, because a restart would reconnect
// to the previous primary, which may still run.
func (ro *role) Promote(ctx context.Context, wait bool) error {
	return ro.db.withFacts(ctx, func(c *session, f facts) error {
		if err := f.mayPromote(); err != nil {
			return err
		}
		if err := ro.db.logLastApplied(ctx, f); err != nil {
			ro.o.Log.Warn("could not log the last applied GTID; the other members may need a rebuild", "err", err)
		}
		if err := errors.Join(ro.data.abandonRefetch(ctx, c, f), ro.probe.forgetSkipped()); err != nil {
			return err
		}
		if err := ro.skipUsedNumbers(ctx, c, f); err != nil {
			return fmt.Errorf("skip the GTIDs that this server may have used before: %w", err)
		}
		failpoint.Reach("mariadb.promote.numbers-skipped")
		if f.replica != nil || ro.replayer.isStoppedReplica(f) {
			_ = ro.data.forgetPausedScheduler() // another primary's record counts now
			if err := c.Do(ctx, "STOP SLAVE", "RESET SLAVE ALL"); err != nil {
				return err
			}
		}
		failpoint.Reach("mariadb.promote.source-removed")
		if err := c.setRowFormat(ctx, f); err != nil {
			ro.o.Log.Warn("could not set binlog_format to ROW; solevip tries again", "err", err)
		}
		spared, err := c.unblockWrites(ctx, f)
		if err != nil {
			return err
		}
		failpoint.Reach("mariadb.promote.writes-unblocked")
		if err := ro.data.forgetCrash(); err != nil {
			ro.o.Log.Warn("could not remove the crash marker; this server may need a rebuild when it becomes a replica", "err", err)
		}
		ro.data.recordIndex(f.set)
		ro.db.admitMembers(ctx)
		if f.primary() && f.set["rpl_semi_sync_master_enabled"] != "ON" {
			if err := ro.adoptEvents(ctx); err != nil {
				ro.o.Log.Debug("the scheduled events are not recorded yet", "err", err)
			}
		}
		// Enabling an event is a write, so it precedes semi-sync. It also precedes the clients'
		// writes, so that no event runs late.
		events, err := c.EnableEvents(ctx)
		if err != nil {
			ro.o.Log.Warn("scheduled events of the previous primary are disabled; solevip db status shows how to enable them", "err", err)
		}
		if wait && f.timedOut() { // it would wait again only when a replica has caught up
			if err := ro.db.setSemiSync(ctx, false); err != nil {
				return err
			}
		}
		if wait || f.set["rpl_semi_sync_master_enabled"] == "ON" {
			if err := ro.db.setSemiSync(ctx, wait); err != nil {
				return err
			}
		}
		failpoint.Reach("mariadb.promote.semi-sync-set")
		if f.set["read_only"] != "OFF" {
			ro.host.LiftBlocks(ctx, mysqlblocks.MariaDB())
			if err := c.Exec(ctx, "SET GLOBAL read_only = OFF"); err != nil {
				return err
			}
		}
		ro.tasks.resume()
		ro.endSpared(f, spared)
		if events && f.set["event_scheduler"] == "OFF" {
			return c.Exec(ctx, "SET GLOBAL event_scheduler = ON")
		}
		return nil
	})
}

// adoptEvents records the events of a server that is already writable, as after db init. A restart
// would switch its scheduler off, and a record from before db detach would switch it on.
func (ro *role) adoptEvents(ctx context.Context) error {
	ctx, cancel := mysqlbase.Soon(ctx, time.Second)
	defer cancel()
	c, err := ro.db.forWriting(ctx, ro.host.Session)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.NoteEvents(ctx)
}

// mayPromote refuses a replica that has something to apply or to receive.
func (f facts) mayPromote() error {
	switch {
	case f.set["wsrep_on"] == "ON" || f.inEngineLog():
		return errors.New("solevip can't manage a server that is part of a Galera cluster, or keeps its binary log inside InnoDB")
	case f.replica == nil:
		return nil
	case f.replica["slave_io_running"] != "No":
		return fmt.Errorf("the server is still replicating from %s", f.replica.source())
	case f.replica.left(f.set["gtid_slave_pos"]):
		return fmt.Errorf("the replica is still applying its relay log (applied %s, received %s)", f.set["gtid_slave_pos"], f.replica["gtid_io_pos"])
	}
	return nil
}

package mariadb

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/db/failpoint"
)

// replayer applies the relay log of a replica whose threads are both stopped, as after a restart.
//
// With GTIDs the server would discard that log, so the applier runs by file and offset instead. It
// still records each GTID in the transaction that it applies. The offset is always derived from
// those GTIDs, and never stored. So a replay that is interrupted applies nothing twice.
type replayer struct {
	o         *Options
	host      *mysqlbase.Host
	db        *connections
	probe     *probe
	process   *process
	sqlThread *sqlThread
}

// errRelayRead is the applier's error for an event that is torn, or has a wrong checksum.
const errRelayRead = "1594"

const (
	// noSource stands in for a source that the server has forgotten. The applier needs a name, and
	// never connects to it.
	noSource = "unknown.invalid"
	// noSourceFile is the shortest [sourceFile]: log, offset, host, user, password, port, retry time.
	noSourceFile = "\n4\n" + noSource + "\nnobody\n\n3306\n60\n"
)

// replay leaves both threads stopped, and the replica without GTIDs until it is promoted or follows
// again. It does nothing on a replica that runs with GTIDs.
func (re *replayer) replay(ctx context.Context, c *session) error {
	for {
		f, err := re.awaitEarlier(ctx, c)
		if err != nil || !re.isStoppedReplica(f) {
			return err
		}
		b, err := re.backlog(ctx, c, f)
		if err != nil {
			return fmt.Errorf("read the relay log: %w", err)
		}
		if b.isEmpty() {
			if b.stranded > 0 {
				re.o.Log.Warn("the relay log has a gap; later transactions can't be applied", "count", b.stranded)
			}
			return nil
		}
		re.o.Log.Info("applying the relay log of the stopped replica", "from", b.applied.String(), "to", b.end.String())
		if torn, err := re.applyRun(ctx, c, f, b); err != nil || torn {
			return err
		}
	}
}

// awaitEarlier lets an interrupted replay finish, because it may be far into a long statement. It
// returns the facts after that.
func (re *replayer) awaitEarlier(ctx context.Context, c *session) (f facts, err error) {
	err = mysqlbase.Until(ctx, func() (bool, error) {
		if f, err = c.facts(ctx); err != nil || !f.replica.replays() {
			return true, err
		}
		state := f.replica["slave_sql_running_state"]
		if strings.Contains(state, "read all relay log") {
			err := c.Exec(ctx, "STOP SLAVE")
			return err != nil, err
		}
		return false, errors.New("the replica is still applying its relay log: " + state)
	})
	return f, err
}

// replays reports whether the applier runs as [replayer] starts it.
func (r replica) replays() bool {
	return !r.receives() && r.applies() && r["until_condition"] == "Relay"
}

// applyRun applies the backlog's next run. It reports whether the server found the log torn.
func (re *replayer) applyRun(ctx context.Context, c *session, f facts, b *backlog) (torn bool, err error) {
	if err := f.refuseFilters(); err != nil {
		return false, err
	}
	if f.set["rpl_semi_sync_master_enabled"] == "ON" { // the applier would wait for a replica of its own
		if err := re.db.setSemiSync(ctx, false); err != nil {
			return false, err
		}
	}
	change := fmt.Sprintf("CHANGE MASTER TO MASTER_USE_GTID = no, RELAY_LOG_FILE = %s, RELAY_LOG_POS = %d",
		mysqlbase.Quote(filepath.Base(b.first.Path)), b.first.Offset)
	if f.replica == nil {
		change += ", MASTER_HOST = " + mysqlbase.Quote(noSource)
	}
	if err := c.Exec(ctx, change); err != nil {
		return false, err
	}
	failpoint.Reach("mariadb.replay.position-set")
	start := fmt.Sprintf("START SLAVE SQL_THREAD UNTIL RELAY_LOG_FILE = %s, RELAY_LOG_POS = %d",
		mysqlbase.Quote(filepath.Base(b.last.LastPath)), b.last.LastOffset+1)
	err = c.serially(ctx, func() error {
		if err := c.Exec(ctx, start); err != nil {
			return err
		}
		failpoint.Reach("mariadb.replay.started")
		torn, err = re.await(ctx, c, gtidOf(b.last.Transaction), start)
		return err
	})
	failpoint.Reach("mariadb.replay.applied")
	return torn, err
}

// await waits until the applier has applied a transaction, or can't go on.
func (re *replayer) await(ctx context.Context, c *session, last gtid, start string) (torn bool, err error) {
	err = mysqlbase.Until(ctx, func() (bool, error) {
		r, err := c.replica(ctx)
		if err != nil {
			return true, err
		}
		f, err := c.variables(ctx) // read last, because the applier stops after the last transaction
		applied, _ := parsePosition(f.set["gtid_slave_pos"])
		switch {
		case err != nil || applied.reaches(position{last}):
			return true, err
		case r.applies():
			return false, fmt.Errorf("the replica is still applying its relay log (applied %s, received %s): %s",
				applied, last, r["slave_sql_running_state"])
		case r["last_sql_errno"] == errRelayRead:
			re.o.Log.Warn("the end of the relay log is damaged, and can't be applied", "applied", applied.String())
			torn = true
			return true, nil
		case r["last_sql_errno"] == errOutOfOrder:
			if err := re.sqlThread.stepOverWith(ctx, c, f, start); !errors.Is(err, errHarmful) {
				return err != nil, err
			}
		}
		return true, fmt.Errorf("the replica can't apply its relay log (applied %s, received %s): %w; "+
			"fix that, or give up the rest with RESET SLAVE ALL", applied, last, r.whyStopped())
	})
	return torn, err
}

// serially runs the applier without parallel workers, and stops it afterwards. Workers would drop
// the complete transactions in their queues when the applier reads a torn event.
func (c *session) serially(ctx context.Context, apply func() error) error {
	before, err := c.Row(ctx, "SELECT @@global.slave_parallel_threads AS n")
	if err != nil {
		return err
	}
	if err := c.Exec(ctx, "SET GLOBAL slave_parallel_threads = 0"); err != nil {
		return err
	}
	err = apply()
	if ctx.Err() != nil { // the applier goes on, because a long statement would never end otherwise
		return err
	}
	return errors.Join(err, c.Do(ctx, "STOP SLAVE", "SET GLOBAL slave_parallel_threads = "+before["n"]))
}

// beforeDiscard applies the relay log if it has transactions from the primary that the primary no
// longer has. Its data were then put back, and these may be the only copy.
func (re *replayer) beforeDiscard(ctx context.Context, c, there *session, primary database.Peer) error {
	f, err := re.awaitEarlier(ctx, c)
	if err != nil || f.replica.source() != primary.Address || !re.isStoppedReplica(f) {
		return err
	}
	theirs, err1 := there.gtids(ctx, "@@global.gtid_binlog_state")
	b, err2 := re.backlog(ctx, c, f)
	if err := errors.Join(err1, err2); err != nil || len(b.end.beyond(theirs)) == 0 {
		return err
	}
	return re.replay(ctx, c)
}

// restartWithoutPosition is for a server that can't read its replication files after a power cut. It
// reads them only at its start, and its own remedy, RESET SLAVE, would delete the relay log.
func (re *replayer) restartWithoutPosition(ctx context.Context) error {
	re.o.Log.Warn("restarting the database server, which can't open its relay log at the recorded position")
	owner := local.OwnerOf(re.o.Data)
	if err := owner.Remove(filepath.Join(re.o.Data, positionFile)); err != nil {
		return err
	}
	if err := owner.WriteFile(filepath.Join(re.o.Data, sourceFile), []byte(noSourceFile)); err != nil {
		return err
	}
	failpoint.Reach("mariadb.replay.position-removed")
	if err := re.host.Kill(ctx); err != nil {
		return err
	}
	return re.process.start(ctx, database.Writer)
}

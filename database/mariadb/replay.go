package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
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

	whole scan[*backlog]
	end   scan[position]
}

// errRelayLogNeeded says that only [replayer.restartWithoutPosition] can save the relay log.
var errRelayLogNeeded = errors.New("the relay log has commits that the primary lacks, and the server can't open it")

// workersNote is a file in the data directory with a server's process, and the value that its
// slave_parallel_threads had before a replay.
const workersNote = "solevip.workers"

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
		b, err := re.backlog(ctx, f)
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
	if err == nil && re.isStoppedReplica(f) {
		err = re.restoreWorkers(ctx, c, f)
	}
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
	err = re.serially(ctx, c, f, func() error {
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
func (re *replayer) serially(ctx context.Context, c *session, f facts, apply func() error) error {
	before, err := c.Row(ctx, "SELECT @@global.slave_parallel_threads AS n")
	if err != nil {
		return err
	}
	if before["n"] != "0" {
		text := fmt.Append(nil, f.process, " ", before["n"])
		if err := confine.WriteNote(filepath.Join(re.o.Data, workersNote), text); err != nil {
			re.o.Log.Warn("slave_parallel_threads will stay 0 if the replay is interrupted", "err", err)
		}
	}
	if err := c.Exec(ctx, "SET GLOBAL slave_parallel_threads = 0"); err != nil {
		return err
	}
	err = apply()
	if ctx.Err() != nil { // the applier goes on, because a long statement would never end otherwise
		return err
	}
	if failed := c.Do(ctx, "STOP SLAVE", "SET GLOBAL slave_parallel_threads = "+before["n"]); failed != nil {
		return errors.Join(err, failed)
	}
	return errors.Join(err, re.restoreWorkers(ctx, c, f))
}

// restoreWorkers sets slave_parallel_threads back after a replay, and removes the note of it.
func (re *replayer) restoreWorkers(ctx context.Context, c *session, f facts) error {
	path := filepath.Join(re.o.Data, workersNote)
	text, _ := local.ReadNote(path)
	if len(text) == 0 {
		return nil
	}
	rest, sameProcess := strings.CutPrefix(string(text), fmt.Sprint(f.process, " "))
	if n, err := strconv.Atoi(rest); sameProcess && err == nil {
		if err := c.Exec(ctx, fmt.Sprint("SET GLOBAL slave_parallel_threads = ", n)); err != nil {
			return err
		}
	}
	return confine.RemoveNote(path)
}

// beforeDiscard applies the relay log if it has transactions from the primary that the primary no
// longer has. Its data were then put back, and these may be the only copy. A power cut may have torn
// the stored source, so the primary's server_id also identifies them. What only a previous primary
// had was never acknowledged, and is not applied.
func (re *replayer) beforeDiscard(ctx context.Context, c, there *session, primary dbstate.Peer, id string) error {
	f, err := re.awaitEarlier(ctx, c)
	if err != nil || !re.isStoppedReplica(f) {
		return err
	}
	last, err1 := re.lastReceived(ctx, f)
	theirs, err2 := there.gtids(ctx, "@@global.gtid_binlog_state")
	isLost := func(g gtid) bool {
		return !theirs.has(g) && (f.replica.source() == primary.Address || fmt.Sprint(g.server) == id)
	}
	if err := cmp.Or(err1, err2); err != nil || !slices.ContainsFunc(last, isLost) {
		return err
	}
	b, err := re.backlog(ctx, f)
	if err != nil || !slices.ContainsFunc(b.end, isLost) {
		return err
	}
	if err := re.replay(ctx, c); !mysqlbase.Is(err, errReplicaFiles) {
		return err
	}
	return errRelayLogNeeded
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
	return re.process.Start(ctx, database.Primary)
}

package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/mysqlblocks"
	"github.com/solevip/solevip/internal/private"
)

func (r *role) catchUp(ctx context.Context) (state dbstate.State, err error) {
	err = r.db.with(ctx, func(c session, before facts) error {
		if !before.on("read_only") {
			if err := r.Demote(ctx, false); err != nil {
				return err
			}
		}
		if before.replica != nil {
			if err := r.host.TakeOver(ctx, c.Session, promotionLocked, func() error { return r.applyAll(ctx, c) }); err != nil {
				return err
			}
		}
		after, err := r.db.facts(ctx, c)
		if err != nil {
			return err
		}
		if after.incarnation() != before.incarnation() {
			return errors.New("the replica may have lost its relay log: it was restarted or reconfigured during the promotion")
		}
		state = after.state()
		return nil
	})
	return state, err
}

func (r *role) Promote(ctx context.Context, wait bool) error {
	return r.db.with(ctx, func(c session, f facts) error {
		if err := c.checkCanPromote(ctx, f); err != nil {
			return err
		}
		if f.replica != nil {
			if err := c.stopReplica(ctx); err != nil {
				return err
			}
			if err := c.Exec(ctx, "RESET REPLICA ALL FOR CHANNEL ''"); err != nil {
				return err
			}
		}
		failpoint.Reach("mysql.promote.source-removed")
		r.files.noteIndex(f)
		if err := r.files.notePromoted(f); err != nil {
			return err
		}
		failpoint.Reach("mysql.promote.noted")
		if f.on("read_only") {
			if err := r.resumeEvents(ctx, c); err != nil {
				return err
			}
		}
		if err := r.db.setSemiSync(ctx, wait); err != nil {
			return err
		}
		failpoint.Reach("mysql.promote.semi-sync-set")
		if f.on("read_only") {
			r.host.LiftBlocks(ctx, mysqlblocks.MySQL())
		}
		return c.Exec(ctx, "SET GLOBAL read_only = OFF")
	})
}

// checkCanPromote refuses a replica that has something to receive or to apply.
func (c session) checkCanPromote(ctx context.Context, f facts) error {
	if f.replica == nil {
		return nil
	}
	if f.replica["replica_io_running"] != "No" {
		return fmt.Errorf("the server is still replicating from %s", f.source())
	}
	left, err := c.unapplied(ctx, f.replica)
	if left != "" {
		return fmt.Errorf("the replica hasn't applied %s yet", left)
	}
	return err
}

// resumeEvents enables the scheduled events that ran on the previous primary. That is a write, so
// it runs before semi-sync is enabled, while only administrators can write.
func (r *role) resumeEvents(ctx context.Context, c session) error {
	if err := c.Exec(ctx, "SET GLOBAL super_read_only = OFF"); err != nil {
		return err
	}
	scheduler, err := c.EnableEvents(ctx)
	if scheduler {
		err = errors.Join(err, c.Exec(ctx, "SET GLOBAL event_scheduler = ON"))
	}
	if err != nil {
		r.log.Warn("scheduled events of the previous primary are disabled; solevip db status shows how to enable them", "err", err)
	}
	return nil
}

// idleTime is how long an applier may keep applying the relay log before it is stopped.
const idleTime = time.Second

// stopReplica stops the receiver and the applier. When the source died in the middle of sending a
// transaction, STOP REPLICA would wait a minute for the rest. KILL rolls that transaction back at
// once; it was never acknowledged.
func (c session) stopReplica(ctx context.Context) error {
	if err := c.Exec(ctx, "STOP REPLICA IO_THREAD FOR CHANNEL ''"); err != nil {
		return err
	}
	began := time.Now()
	err := mysqlbase.Until(ctx, func() (bool, error) {
		applier, err := c.Row(ctx, `SELECT processlist_id AS id, processlist_state AS state, processing_transaction AS busy
			FROM performance_schema.replication_applier_status_by_coordinator JOIN performance_schema.threads USING (thread_id) WHERE channel_name = ''`)
		waited := time.Since(began) > idleTime
		switch {
		case err != nil || applier == nil:
			return true, err
		case applier["busy"] == "":
			return waited || strings.Contains(applier["state"], "read all relay log"), nil
		case waited:
			return false, c.Exec(ctx, "KILL "+applier["id"])
		}
		return false, nil
	})
	if err != nil {
		return err
	}
	return c.Exec(ctx, "STOP REPLICA FOR CHANNEL ''")
}

// applyAll stops the receiver, and waits until all that it received is applied.
func (r *role) applyAll(ctx context.Context, c session) error {
	if err := r.db.setSemiSync(ctx, false); err != nil { // the applier would wait for a replica of its own
		return err
	}
	if err := c.Do(ctx, "STOP REPLICA IO_THREAD FOR CHANNEL ''", "START REPLICA SQL_THREAD FOR CHANNEL ''"); err != nil {
		return err
	}
	failpoint.Reach("mysql.promote.receiver-stopped")
	return mysqlbase.Until(ctx, func() (bool, error) {
		status, _, err := c.replica(ctx)
		if err != nil {
			return true, err
		}
		left, err := c.unapplied(ctx, status)
		switch {
		case err != nil || left == "":
			return true, err
		case status["replica_sql_running"] != "Yes" && status["last_sql_error"] == "": // by UNTIL, or by a backup tool
			err := c.Exec(ctx, "START REPLICA SQL_THREAD FOR CHANNEL ''")
			return err != nil, err
		case status["replica_sql_running"] != "Yes":
			return true, fmt.Errorf("the replica can't apply its relay log (%s remaining): %w", left, c.applierError(ctx, status))
		}
		return false, fmt.Errorf("the replica hasn't applied %s yet", left)
	})
}

func (c session) unapplied(ctx context.Context, r map[string]string) (string, error) {
	return c.lacking(ctx, r["retrieved_gtid_set"], r["executed_gtid_set"])
}

// applierError says why the applier stopped. The replica's status only points to the worker.
func (c session) applierError(ctx context.Context, r map[string]string) error {
	why, _ := c.failure(ctx, failure{}, r) // without the worker's row it has the status's error
	why.addTo(r)
	return private.Attach(errors.New(cmp.Or(r["last_sql_error"], "the replication SQL thread was stopped")), mysqlbase.ApplierMessage(r))
}

// failure is why the applier stopped, and at which transaction.
type failure struct {
	row  map[string]string // of the worker, or else the replica's status; nil without a failure
	gtid string
}

func (f failure) addTo(status map[string]string) {
	if f.row != nil {
		mysqlbase.TakeApplierError(status, f.row)
	}
}

// failure also returns an earlier one while its transaction isn't applied: each new attempt clears
// the error for a moment.
func (c session) failure(ctx context.Context, earlier failure, r map[string]string) (failure, error) {
	if r["last_sql_error"] != "" {
		worker, err := c.Row(ctx, `SELECT last_error_number, last_error_message, applying_transaction FROM performance_schema.replication_applier_status_by_worker
			WHERE channel_name = '' AND last_error_number <> 0 ORDER BY last_error_timestamp LIMIT 1`)
		why := failure{worker, worker["applying_transaction"]}
		if worker["last_error_message"] == "" {
			why.row = maps.Clone(r)
		}
		return why, err
	}
	if _, named := parseSet(earlier.gtid); !named || earlier.gtid == "" || r == nil {
		return failure{}, nil
	}
	if left, err := c.lacking(ctx, earlier.gtid, r["executed_gtid_set"]); left == "" {
		return failure{}, err
	}
	return earlier, nil
}

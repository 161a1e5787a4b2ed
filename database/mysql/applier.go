package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/text/private"
)

// idleTime is how long an applier that is to stop may go on with what it has received.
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
func (s *Server) applyAll(ctx context.Context, c session) error {
	if err := s.wait(ctx, false); err != nil { // the applier would wait for a replica of its own
		return err
	}
	if err := c.Do(ctx, "STOP REPLICA IO_THREAD FOR CHANNEL ''", "START REPLICA SQL_THREAD FOR CHANNEL ''"); err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, _, err := c.replica(ctx)
		if err != nil {
			return true, err
		}
		left, err := c.unapplied(ctx, r)
		switch {
		case err != nil || left == "":
			return true, err
		case r["replica_sql_running"] != "Yes" && r["last_sql_error"] == "": // by UNTIL, or by a backup tool
			err := c.Exec(ctx, "START REPLICA SQL_THREAD FOR CHANNEL ''")
			return err != nil, err
		case r["replica_sql_running"] != "Yes":
			return true, fmt.Errorf("the replica can't apply its relay log (%s remaining): %w", left, c.applierError(ctx, r))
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

// addTo puts the failure into a replica's status.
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

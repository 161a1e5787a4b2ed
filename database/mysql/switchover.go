package mysql

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// errBackupLock is the server's error number for a purge under LOCK INSTANCE FOR BACKUP.
const errBackupLock = 4085

const lockHolders = `SELECT processlist_id AS id FROM performance_schema.metadata_locks JOIN performance_schema.threads ON thread_id = owner_thread_id
	WHERE object_type IN ('GLOBAL', 'COMMIT', 'BACKUP LOCK') AND lock_type = 'SHARED'`

var (
	// backupRuns is LOCK INSTANCE FOR BACKUP. That blocks no applier, but the server refuses to
	// stop its replication while it is held.
	backupRuns = mysqlbase.Lock{Holders: lockHolders, Probe: instanceLocked}
	// promotionLocked also covers FLUSH TABLES WITH READ LOCK. The table doesn't exist, but the
	// server notices that only after it has acquired the lock for writes.
	promotionLocked = mysqlbase.Lock{Holders: lockHolders, Probe: func(ctx context.Context, c *mysqlbase.Session) (bool, error) {
		if held, err := instanceLocked(ctx, c); held || err != nil {
			return held, err
		}
		return mysqlbase.Blocked("SELECT 1 FROM solevip.no_table FOR UPDATE")(ctx, c)
	}}
)

// mayBeLocked reports whether a session has locked the instance, and not unlocked it. It may have
// ended since. Any account sees these counters.
func mayBeLocked(ctx context.Context, c *mysqlbase.Session) (bool, error) {
	rows, err := c.Rows(ctx, "SHOW GLOBAL STATUS WHERE variable_name IN ('Com_lock_instance', 'Com_unlock_instance')")
	return len(rows) == 2 && rows[0]["value"] != rows[1]["value"], err
}

// instanceLocked tries the only harmless statement that the lock forbids even on a read-only
// server. It changes nothing, because no log is that old.
func instanceLocked(ctx context.Context, c *mysqlbase.Session) (bool, error) {
	if may, err := mayBeLocked(ctx, c); !may {
		return false, err
	}
	err := c.Exec(ctx, "PURGE BINARY LOGS BEFORE '1971-01-01'")
	if mysqlbase.Refused(err) {
		return mysqlbase.Is(err, errBackupLock), nil
	}
	return false, err
}

func (db connections) mover() mysqlbase.Mover {
	return mysqlbase.Mover{Host: db.host, Backup: backupRuns}
}

// Drain leaves the server read-only.
func (r *role) Drain(ctx context.Context) error {
	return r.db.with(ctx, func(c session, f facts) error {
		if _, err := r.beginDemotion(ctx, c, f); err != nil {
			return err
		}
		return r.db.mover().Drain(ctx, c.Session, func() error { return c.Exec(ctx, "SET GLOBAL super_read_only = ON") })
	})
}

func (r *role) OpenStandbyWatch(ctx context.Context, standby dbstate.Peer) (database.StandbyWatch, error) {
	there, err := r.host.Dial(ctx, standby)
	if err != nil {
		return nil, err
	}
	asked := false
	applied := func(ctx context.Context, at string) (bool, error) {
		if !asked {
			asked = true
			// This account can't find out more, so the standby's daemon has to report it.
			if may, err := mayBeLocked(ctx, there); may || err != nil {
				return false, cmp.Or(err, errors.New("a backup may be running on the standby"))
			}
		}
		late, err := session{there}.value(ctx, "WAIT_FOR_EXECUTED_GTID_SET(?, 1)", at)
		return late == "0", err
	}
	return &mysqlbase.StandbyWatch{Host: r.host, There: there, Written: "SELECT @@global.gtid_executed AS at", Applied: applied}, nil
}

func (r *role) PrepareSwap(ctx context.Context) error {
	return r.host.PrepareSwap(ctx, r.probe.lastFacts().logStatus())
}

// StepDown disables semi-sync early, which is safe because a demoted server has no commit under
// way. The statement ends only when the thread that reads acknowledgements wakes, once a second
// (Ack_receiver::run). If it starts now, it ends when the standby disconnects.
func (r *role) StepDown(ctx context.Context) {
	brief, cancel := mysqlbase.Soon(ctx, time.Second/10)
	defer cancel()
	c, err := r.host.Switch(brief) // taken here, so that no later switch overtakes it
	if err != nil {
		return // follow disables it
	}
	_, started := r.steppingDown.Start(ctx, "disable-sync", func(ctx context.Context) {
		defer c.Close()
		ctx, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = c.Exec(ctx, semiSyncOff) // likewise
	})
	if !started {
		c.Close()
	}
}

package mysql

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// errBackupLock is the server's error number for a purge under LOCK INSTANCE FOR BACKUP.
const errBackupLock = 4085

const lockHolders = `SELECT processlist_id AS id FROM performance_schema.metadata_locks JOIN performance_schema.threads ON thread_id = owner_thread_id
	WHERE object_type IN ('GLOBAL', 'COMMIT', 'BACKUP LOCK') AND lock_type = 'SHARED'`

var (
	// backupRuns is LOCK INSTANCE FOR BACKUP. That blocks no applier, but the server refuses to stop
	// its replication while it is held.
	backupRuns = mysqlbase.Lock{Holders: lockHolders, Probe: instanceLocked}
	// openingLocked is that, or FLUSH TABLES WITH READ LOCK. The table doesn't exist, and the server
	// finds that out when it has the lock for changes.
	openingLocked = mysqlbase.Lock{Holders: lockHolders, Probe: func(ctx context.Context, c *mysqlbase.Session) (bool, error) {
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

// instanceLocked tries the one harmless statement that the lock forbids on a closed server, too. No
// log is that old.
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

func (s *Server) mover() mysqlbase.Mover { return mysqlbase.Mover{Host: s.host, Backup: backupRuns} }

// Unfinished implements [database.Mover].
func (s *Server) Unfinished(ctx context.Context) ([]database.Work, error) {
	return s.mover().Unfinished(ctx)
}

// Drain implements [database.Mover]. It leaves the server read-only.
func (s *Server) Drain(ctx context.Context) error {
	return s.with(ctx, func(c session, f facts) error {
		if _, err := s.beginClosing(ctx, c, f); err != nil {
			return err
		}
		return s.mover().Drain(ctx, c.Session, func() error { return c.Exec(ctx, "SET GLOBAL super_read_only = ON") })
	})
}

// WatchPartner implements [database.Mover].
func (s *Server) WatchPartner(ctx context.Context, partner database.Peer) (database.PartnerWatch, error) {
	c, err := s.host.Session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	there, err := s.remote(ctx, session{c}, partner)
	if err != nil {
		return nil, err
	}
	asked := false
	applied := func(ctx context.Context, at string) (bool, error) {
		if !asked {
			asked = true
			// This account can't find out more, so the partner's daemon has to tell.
			if may, err := mayBeLocked(ctx, there.Session); may || err != nil {
				return false, cmp.Or(err, errors.New("a backup may be running on the standby"))
			}
		}
		late, err := there.value(ctx, "WAIT_FOR_EXECUTED_GTID_SET(?, 1)", at)
		return late == "0", err
	}
	return &mysqlbase.PartnerWatch{Host: s.host, There: there.Session, Written: "SELECT @@global.gtid_executed AS at", Applied: applied}, nil
}

// PrepareSwap implements [database.Swapper].
func (s *Server) PrepareSwap(ctx context.Context) error {
	s.mu.Lock()
	status := s.last.logStatus()
	s.mu.Unlock()
	return s.host.PrepareSwap(ctx, status)
}

// StepDown implements [database.Swapper]. No commit is under way on a closed server, so its wait can
// be switched off. That statement ends only when the thread that reads acknowledgements wakes, once a
// second (Ack_receiver::run). Begun now, it ends as the partner disconnects.
func (s *Server) StepDown(ctx context.Context) {
	brief, cancel := mysqlbase.Soon(ctx, time.Second/10)
	defer cancel()
	c, err := s.host.Switch(brief) // taken here, so that no later switch overtakes it
	if err != nil {
		return // Follow does it
	}
	s.steppingDown.Go(func() {
		defer c.Close()
		ctx, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = c.Exec(ctx, waitOff) // likewise
	})
}

package mariadb

import (
	"context"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// The server shows who holds a lock only with the plugin metadata_lock_info, so the locks are tried.
var (
	// backupRuns is held by mariadb-backup, and by whatever else uses BACKUP STAGE.
	backupRuns = mysqlbase.Lock{
		Probe:   mysqlbase.Blocked("SET STATEMENT lock_wait_timeout = 0 FOR BACKUP STAGE START", "BACKUP STAGE END"),
		Holders: "SELECT thread_id AS id FROM information_schema.metadata_lock_info WHERE lock_mode REGEXP 'BACKUP_(START|FLUSH|WAIT)'",
	}
	// writesLocked is FLUSH TABLES WITH READ LOCK, or a late stage of a backup. The table doesn't
	// exist, and the server finds that out when it has the lock for changes.
	writesLocked = mysqlbase.Lock{
		Probe:   mysqlbase.Blocked("LOCK TABLES solevip.no_table WRITE NOWAIT", "UNLOCK TABLES"),
		Holders: "SELECT thread_id AS id FROM information_schema.metadata_lock_info WHERE lock_mode REGEXP 'BACKUP_(FTWRL|WAIT)'",
	}
)

func (db *connections) mover() mysqlbase.Mover {
	return mysqlbase.Mover{
		Host: db.host, Backup: backupRuns,
		PauseCommits: []string{"BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT"}, ResumeCommits: "BACKUP STAGE END",
	}
}

// Drain leaves the server read-only.
func (ro *role) Drain(ctx context.Context) error {
	ro.tasks.suspend()
	return ro.db.withFacts(ctx, func(c *session, f facts) error {
		if err := ro.beginDemotion(ctx, c, f); err != nil {
			return err
		}
		return ro.db.mover().Drain(ctx, c.Session, func() error { return c.Exec(ctx, "SET GLOBAL read_only = ON") })
	})
}

func (ro *role) OpenStandbyWatch(ctx context.Context, standby dbstate.Peer) (database.StandbyWatch, error) {
	there, err := ro.host.Dial(ctx, standby)
	if err != nil {
		return nil, err
	}
	// Other domains may end with what this server once applied, or with an old primary's last write.
	written := "SELECT REGEXP_SUBSTR(@@global.gtid_binlog_pos, CONCAT('(?<![0-9-])', @@global.gtid_domain_id, '-[0-9]+-[0-9]+')) AS at"
	return &mysqlbase.StandbyWatch{Host: ro.host, There: there, Written: written, Applied: func(ctx context.Context, at string) (bool, error) {
		row, err := there.Row(ctx, "SELECT MASTER_GTID_WAIT(?, 1) AS late", at)
		return row["late"] == "0", err
	}}, nil
}

func (ro *role) PrepareSwap(ctx context.Context) error {
	return ro.host.PrepareSwap(ctx, "SHOW MASTER STATUS")
}

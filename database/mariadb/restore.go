package mariadb

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/backup"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

func (se *seeder) describe(ctx context.Context) (any, error) {
	se.db.admitMembers(ctx, se.replicas.configured())
	row, err := mysqlbase.Once(ctx, se.host.Session, "SELECT @@global.gtid_binlog_state AS state, @@log_bin_index AS logs")
	if err != nil {
		return nil, err
	}
	logs, err := logfile.Index(row["logs"], se.o.Data)
	if len(logs) == 0 {
		return nil, cmp.Or(err, errors.New("the server has no binary log"))
	}
	oldest, err := mysqlbase.Once(ctx, se.host.Session, "SELECT BINLOG_GTID_POS("+mysqlbase.Quote(filepath.Base(logs[0]))+", 4) AS at")
	if err != nil {
		return nil, err
	}
	return se.host.Describe(ctx, row["state"], oldest["at"])
}

func (se *seeder) restore(ctx context.Context, server database.Server, b database.Backup) error {
	swap := se.beginExchange(ctx)
	ready := func(ctx context.Context, o mysqlbase.Origin) error {
		return swap.InFresh(func(dir *os.Root) error {
			if err := cmp.Or(backup.Need(dir, "mysql", "MariaDB"), mysqlbase.NeedWhole(dir)); err != nil {
				return err
			}
			if mysqlbase.Unprepared(dir) {
				if err := prepare(ctx, swap); err != nil {
					return err
				}
			}
			return cmp.Or(backup.Remove(dir, "*master*.info", "relay-log*.info", "*.pid"), dropLinks(dir), noteOrigin(dir, o.Has, ""))
		})
	}
	stop := func(ctx context.Context) error {
		_, err := mysqlbase.Once(ctx, se.host.Session, "STOP SLAVE")
		return err
	}
	return se.host.Restore(ctx, server, swap, b, mysqlbase.Restoring{Ready: ready, Compare: se.compareBackup, Stop: stop})
}

// compareBackup can't detect a transaction that the primary lacks while it has later ones of the
// same server. The primary's log has a hole there, so it refuses to send from that position.
func (se *seeder) compareBackup(ctx context.Context, o mysqlbase.Origin) error {
	f, err := se.db.facts(ctx)
	at, err1 := parsePosition(f.set["gtid_slave_pos"])
	has, err2 := parsePosition(o.Has)
	purged, err3 := parsePosition(o.Purged)
	switch err := cmp.Or(err, err1, err2, err3); {
	case err != nil:
		return err
	case !at.reaches(purged):
		return mysqlbase.ErrPurged
	case len(at.beyond(has)) > 0 || f.replica["last_io_errno"] == "1236":
		return database.ErrNoAncestor
	}
	return nil
}

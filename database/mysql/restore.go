package mysql

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/backup"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

func (s *seeder) describe(ctx context.Context) (any, error) {
	if err := s.db.with(ctx, func(c session, _ facts) error { return c.clonable(ctx) }); err != nil { // a backup would lack those rows too
		return nil, err
	}
	row, err := mysqlbase.Once(ctx, s.host.Session, "SELECT @@global.gtid_purged AS purged")
	if err != nil {
		return nil, err
	}
	return s.host.Describe(ctx, "", row["purged"]) // follow finds errant transactions
}

func (s *seeder) restore(ctx context.Context, server database.Server, b database.Backup) error {
	swap := s.beginExchange(ctx)
	defer s.probe.tables.Expire()
	var holds string // per xtrabackup; the data lack the last GTIDs unless the server finds its log
	ready := func(context.Context, mysqlbase.Origin) error {
		return swap.InFresh(func(dir *os.Root) error {
			if err := cmp.Or(backup.Need(dir, dictionary, "MySQL"), mysqlbase.NeedWhole(dir)); err != nil {
				return err
			}
			if mysqlbase.Unprepared(dir) {
				return errors.New("the backup isn't prepared: end rebuild_command with xtrabackup --prepare --target-dir=$SOLEVIP_TARGET")
			}
			text, _ := dir.ReadFile("xtrabackup_binlog_info")
			if fields := strings.Fields(string(text)); len(fields) > 2 {
				holds = strings.Join(fields[2:], "")
			}
			return cmp.Or(backup.Remove(dir, "auto.cnf", persistedFile, "*.pid", freshMark), s.files.prepareFirstStart(dir))
		})
	}
	compare := func(ctx context.Context, o mysqlbase.Origin) error {
		return s.db.with(ctx, func(c session, _ facts) error { return c.compareBackup(ctx, holds, o.Purged) })
	}
	stop := func(ctx context.Context) error {
		defer s.probe.gaps.skipLog() // this server's id in the replayed log doesn't mean a skip
		_, err := mysqlbase.Once(ctx, s.host.Session, "STOP REPLICA")
		return err
	}
	return s.host.Restore(ctx, server, swap, b, mysqlbase.Restoring{Ready: ready, Compare: compare, Stop: stop})
}

func (c session) compareBackup(ctx context.Context, holds, purged string) error {
	own, err1 := c.executed(ctx)
	unknown, err2 := c.lacking(ctx, holds, own)
	gone, err3 := c.lacking(ctx, purged, own, holds)
	switch err := cmp.Or(err1, err2, err3); {
	case err != nil:
		return err
	case gone != "":
		return mysqlbase.ErrPurged
	case unknown != "":
		return c.Exec(ctx, "SET GLOBAL gtid_purged = ?", "+"+unknown)
	}
	return nil
}

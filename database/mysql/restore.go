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

// MarkGap implements [database.GapMarker].
func (s *Server) MarkGap(ctx context.Context, name string) error { return s.host.MarkGap(ctx, name) }

// Describe implements [database.Restorer].
func (s *Server) Describe(ctx context.Context) (any, error) {
	if err := s.with(ctx, func(c session, _ facts) error { return c.clonable(ctx) }); err != nil { // nor has a backup their rows
		return nil, err
	}
	row, err := mysqlbase.Once(ctx, s.host.Session, "SELECT @@global.gtid_purged AS purged")
	if err != nil {
		return nil, err
	}
	return s.host.Describe(ctx, "", row["purged"]) // [Server.Follow] finds what the writer lacks
}

// Restore implements [database.Restorer].
func (s *Server) Restore(ctx context.Context, b database.Backup) error {
	swap := s.beginExchange(ctx)
	defer s.tables.Expire()
	var holds string // by xtrabackup's word. Its data lack the last GTIDs unless the server finds its log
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
			return cmp.Or(backup.Remove(dir, "auto.cnf", persistedFile, "*.pid", freshMark), s.prepareFirstStart(dir))
		})
	}
	compare := func(ctx context.Context, o mysqlbase.Origin) error {
		return s.with(ctx, func(c session, _ facts) error { return c.compareBackup(ctx, holds, o.Purged) })
	}
	stop := func(ctx context.Context) error {
		defer s.gaps.skipLog() // in that, a transaction with this server's id isn't one that was skipped
		_, err := mysqlbase.Once(ctx, s.host.Session, "STOP REPLICA")
		return err
	}
	return s.host.Restore(ctx, s, swap, b, mysqlbase.Restoring{Ready: ready, Compare: compare, Stop: stop})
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

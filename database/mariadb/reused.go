package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/durable"
)

// A server that has cut its log uses the GTIDs again for whatever it logs next: a change of a table
// that its recovery completes, the emptying of a MEMORY table, a FLUSH. By their GTIDs those look like
// the transactions that were cut, which the writer has and this server lacks.

// crashNote is a file in the data directory of a server that crashed, was started as a replica, and
// has not followed or been opened since. It names a log from before the crash.
const crashNote = "solevip.crashed"

// noteCrash keeps an earlier note. Recovery may remove logs, but not that of the checkpoint.
func (s *Server) noteCrash(newest logfile.Log) error {
	path := filepath.Join(s.o.Data, crashNote)
	if _, err := os.Lstat(path); err == nil {
		return nil
	}
	return durable.WriteFile(path, []byte(cmp.Or(newest.Checkpoint, filepath.Base(newest.Path))))
}

func (s *Server) forgetCrash() error {
	err := os.Remove(filepath.Join(s.o.Data, crashNote))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(err, durable.SyncDir(s.o.Data))
}

// afterCrash names the log that the server began after the noted crash, or is "".
func (s *Server) afterCrash() (string, error) {
	noted, err := local.ReadNote(filepath.Join(s.o.Data, crashNote))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	paths, err := logfile.Index(s.index(), s.o.Data)
	before := slices.IndexFunc(paths, func(path string) bool { return filepath.Base(path) == string(noted) })
	for _, path := range paths[before+1:] { // all, if that one was purged
		log, err := logfile.Read(s.o.Data, path, func(logfile.Log, logfile.Transaction) {})
		if err != nil || log.AtStart {
			return filepath.Base(path), err
		}
	}
	return "", err
}

// refuseReused fails with an [*database.Extra] if this server has used a GTID again that the writer has.
func (s *Server) refuseReused(ctx context.Context, c *session, theirs, logged, applied position) error {
	file, err := s.afterCrash()
	if err != nil || file == "" {
		return err
	}
	row, err := c.Row(ctx, "SELECT BINLOG_GTID_POS(?, 4) AS at, @@global.server_id AS id", file)
	if err != nil {
		return err
	}
	kept, err := parsePosition(row["at"])
	if err != nil {
		return err
	}
	kept = append(kept, applied...).last()
	isLater := func(g gtid) bool { return fmt.Sprint(g.server) == row["id"] && !kept.reaches(position{g}) }
	reused := slices.DeleteFunc(slices.Clone(logged), func(g gtid) bool {
		return !isLater(g) || !slices.ContainsFunc(theirs, func(t gtid) bool { return t.domain == g.domain && isLater(t) })
	})
	if len(reused) == 0 {
		return nil
	}
	return s.extra(ctx, c, reused, append(slices.DeleteFunc(slices.Clone(theirs), isLater), kept...))
}

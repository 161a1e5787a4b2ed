package mariadb

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/durable"
)

// Trim implements [database.Trimmer]. A server that starts as a replica after a crash cuts its log
// by itself, so Trim only saves what that may remove, and notes the crash. The fork may be "".
func (s *Server) Trim(_ context.Context, fork string) error {
	if !s.host.Gone() {
		return nil
	}
	at, _ := parsePosition(fork) // without one, more is saved
	for _, index := range s.indexes() {
		if err := s.keepUncommitted(index, at); err != nil {
			return fmt.Errorf("save the transactions that crash recovery may truncate from the binary log: %w", err)
		}
	}
	s.trimmed.Store(true)
	return nil
}

// keepUncommitted goes back through the logs that crash recovery reads, as far as the tail reaches.
func (s *Server) keepUncommitted(index string, fork position) error {
	paths, err := logfile.Index(index, s.o.Data)
	if err != nil {
		return err
	}
	var newest logfile.Log
	for i, path := range slices.Backward(paths) {
		cut := cuttable{fork: fork}
		log, err := logfile.Read(s.o.Data, path, cut.add)
		if os.IsNotExist(err) { // the crash came between the index and the file
			continue
		} else if err != nil {
			return err
		}
		if newest.Path == "" {
			newest = log
		}
		if !newest.InUse {
			return nil
		}
		if err := s.noteCrash(newest); err != nil {
			return err
		}
		if _, err := s.keep(log, cut.tails[0]); err != nil {
			return err
		}
		if cut.bounded || filepath.Base(path) == newest.Checkpoint || log.Encrypted && i < len(paths)-1 {
			return nil
		}
	}
	return nil
}

func (s *Server) keep(log logfile.Log, tail logfile.Tail) (string, error) {
	path, err := logfile.Keep(s.o.Data, log, tail)
	if path != "" && err == nil {
		s.o.Log.Info("saved a copy of the last transactions in the binary log, in case they never reached the standby", "saved", path)
	}
	return path, err
}

// cuttable finds the end of one log that crash recovery may cut, and that no other server is known
// to have. Transactions of other servers are in their logs.
type cuttable struct {
	fork position
	// tails are those after each of the last heartbeats, the longest first. A heartbeat locks its
	// row until InnoDB commits it, and InnoDB syncs once a second. So older ones aren't cut.
	tails   [4]logfile.Tail
	bounded bool // a transaction before the longest tail is safe
	beats   int
}

func (c *cuttable) add(log logfile.Log, t logfile.Transaction) {
	if t.Server != log.Server || c.fork.reaches(position{gtidOf(t)}) {
		*c = cuttable{fork: c.fork, bounded: true}
		return
	}
	for i := range c.tails {
		c.tails[i].Add(t)
	}
	if t.Heartbeat && len(c.fork) == 0 {
		c.tails = [len(c.tails)]logfile.Tail(append(c.tails[1:], logfile.Tail{}))
		c.beats++
		c.bounded = c.bounded || c.beats >= len(c.tails)
	}
}

func gtidOf(t logfile.Transaction) gtid { return gtid{t.Domain, t.Server, t.Number} }

// indexNote is a file in the data directory with the path of the binary log's index. That path is
// needed while the server is down and can't be asked.
const indexNote = "solevip.logs"

func (s *Server) noteIndex(ctx context.Context, c *session) {
	row, err := c.Row(ctx, "SELECT @@log_bin_index AS path")
	if err != nil || s.index() == row["path"] {
		return
	}
	if err := durable.WriteFile(filepath.Join(s.o.Data, indexNote), []byte(row["path"])); err != nil {
		s.o.Log.Warn("could not record the binary log's location; transactions that crash recovery truncates may not be saved", "err", err)
	}
}

func (s *Server) index() string {
	noted, _ := local.ReadNote(filepath.Join(s.o.Data, indexNote))
	return string(noted)
}

// indexes is the index that was noted, or else all in the data directory. Those of relay logs do no
// harm: their transactions are another server's.
func (s *Server) indexes() (paths []string) {
	if _, err := os.Stat(s.index()); err == nil {
		return []string{s.index()}
	}
	entries, _ := os.ReadDir(s.o.Data)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".index") {
			paths = append(paths, filepath.Join(s.o.Data, e.Name()))
		}
	}
	return paths
}

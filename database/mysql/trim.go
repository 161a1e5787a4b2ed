package mysql

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/local"
)

// Trim relies on crash recovery to roll back a prepared transaction that isn't in the binary log.
// One that InnoDB had committed stays with its GTID, and [replication.Follow] then refuses. The
// truncated part is saved beside the data directory, as a binary log.
//
// Another replica may have the truncated transactions. So the server loses its UUID first, and
// never gives their GTIDs to others.
func (s *seeder) Trim(_ context.Context, fork string) error {
	if !s.host.Gone() {
		return nil
	}
	name, uuid := s.files.uuid()
	last := lastOf(fork, name)
	logs, _ := s.files.logs(s.files.index())
	if last <= s.files.promotedAt(name) || len(logs) == 0 {
		return nil
	}
	log, err := local.OwnerOf(s.o.Data).OpenFile(logs[len(logs)-1], os.O_RDWR)
	if err != nil {
		return err
	}
	defer log.Close()
	t, err := findTail(log, uuid, last)
	if err != nil || t == (tail{}) {
		return err
	}
	saved, removed, err := s.keepTail(log, t, fmt.Sprintf("%s-%d.binlog", name, last+1))
	if err != nil {
		return fmt.Errorf("save the unacknowledged transactions: %w", err)
	}
	failpoint.Reach("mysql.trim.tail-saved")
	if !s.host.Gone() { // its unit started it meanwhile
		return nil
	}
	if err := s.files.retireUUID(name); err != nil {
		return fmt.Errorf("give the server a new server_uuid: %w", err)
	}
	failpoint.Reach("mysql.trim.uuid-retired")
	if !s.host.Gone() {
		return nil
	}
	for _, span := range removed.Spans() { // they all have this server's UUID
		local.AddRemoval(s.o.Log, s.o.Data, fmt.Sprintf("GTIDs %s:%d-%d", name, span.First.Number, span.Last))
	}
	if err := errors.Join(log.Truncate(t.from), log.Sync()); err != nil {
		return err
	}
	s.o.Log.Info("truncated unacknowledged transactions from the binary log", "transactions", t.transactions, "saved", saved)
	return nil
}

// keepTail saves a tail beside the data, unless it has only solevip's own writes.
func (s *seeder) keepTail(log *os.File, t tail, name string) (path string, all logfile.Tail, err error) {
	ofUsers := false
	_, err = logfile.Read(s.o.Data, log.Name(), func(_ logfile.Log, next logfile.Transaction) {
		if next.Offset >= t.from {
			all.Add(next)
			ofUsers = ofUsers || next.OfUsers
		}
	})
	if err != nil || !ofUsers {
		return "", all, err
	}
	return s.files.keptPath(name), all, logfile.Save(s.o.Data, log, t.head, t.from, s.files.keptPath(name))
}

// promotedNote is a file in the data directory with the server's GTIDs at its last promotion. A
// standby that took over since has at least one more, from [replication.enableSync]. A fork without
// one belongs to an earlier failover or to other data, and the log must not be truncated to it.
const promotedNote = "solevip-opened"

func (d dataDir) notePromoted(f facts) error {
	return confine.WriteNote(filepath.Join(d.o.Data, promotedNote), []byte(f.set["gtid_executed"]))
}

func (d dataDir) promotedAt(uuid string) uint64 {
	set, err := local.ReadNote(filepath.Join(d.o.Data, promotedNote))
	if err != nil {
		return math.MaxUint64
	}
	return lastOf(string(set), uuid)
}

// savedTails are the files that trim wrote since the last promotion. Older ones may have reused
// GTIDs.
func (d dataDir) savedTails() []string {
	promoted, never := os.Stat(filepath.Join(d.o.Data, promotedNote))
	all, _ := filepath.Glob(d.keptPath("*.binlog"))
	return slices.DeleteFunc(all, func(path string) bool {
		saved, err := os.Stat(path)
		return never != nil || err != nil || saved.ModTime().Before(promoted.ModTime())
	})
}

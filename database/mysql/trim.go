package mysql

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/durable"
)

// Trim implements [database.Trimmer]. Crash recovery rolls back a prepared transaction that isn't
// in the binary log. One that InnoDB had committed stays, and so does its GTID: then
// [Server.Follow] refuses. What is cut off is saved beside the data, as a binary log.
func (s *Server) Trim(_ context.Context, fork string) error {
	if !s.host.Gone() {
		return nil
	}
	name, uuid := s.uuid()
	last := lastOf(fork, name)
	logs, _ := s.logs(s.index())
	if last <= s.openedAt(name) || len(logs) == 0 {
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
	saved, err := s.keepTail(log, t, fmt.Sprintf("%s-%d.binlog", name, last+1))
	if err != nil {
		return fmt.Errorf("save the unacknowledged transactions: %w", err)
	}
	if !s.host.Gone() { // its unit started it meanwhile
		return nil
	}
	if err := errors.Join(log.Truncate(t.from), log.Sync()); err != nil {
		return err
	}
	s.o.Log.Info("truncated unacknowledged transactions from the binary log", "transactions", t.transactions, "saved", saved)
	return nil
}

// keepTail saves a tail beside the data, unless it has only solevip's own writes.
func (s *Server) keepTail(log *os.File, t tail, name string) (path string, err error) {
	ofUsers := false
	_, err = logfile.Read(s.o.Data, log.Name(), func(_ logfile.Log, next logfile.Transaction) {
		ofUsers = ofUsers || next.Offset >= t.from && next.OfUsers
	})
	if err != nil || !ofUsers {
		return "", err
	}
	return s.extraFile(name), logfile.Save(log, t.head, t.from, s.extraFile(name))
}

// openedNote is a file in the data directory with the GTIDs that the server had when it was last
// opened. A partner that took over since has at least one more of its own, from [Server.Pair]. A
// fork without that is from an earlier failover, or about other data, and must not be cut to.
const openedNote = "solevip-opened"

func (s *Server) noteOpened(f facts) error {
	return durable.WriteFile(filepath.Join(s.o.Data, openedNote), []byte(f.set["gtid_executed"]))
}

func (s *Server) openedAt(uuid string) uint64 {
	set, err := local.ReadNote(filepath.Join(s.o.Data, openedNote))
	if err != nil {
		return math.MaxUint64
	}
	return lastOf(string(set), uuid)
}

// savedTails are the files that Trim wrote since the server was last opened. Older ones have GTIDs
// that were used again.
func (s *Server) savedTails() []string {
	opened, never := os.Stat(filepath.Join(s.o.Data, openedNote))
	all, _ := filepath.Glob(s.extraFile("*.binlog"))
	return slices.DeleteFunc(all, func(path string) bool {
		saved, err := os.Stat(path)
		return never != nil || err != nil || saved.ModTime().Before(opened.ModTime())
	})
}

var uuidLine = regexp.MustCompile(`(?m)^server-uuid=([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})`)

// uuid is the server's, as text and in binary. The text is empty where it isn't known.
func (s *Server) uuid() (text string, raw [16]byte) {
	file, _ := local.OwnerOf(s.o.Data).ReadFile(filepath.Join(s.o.Data, "auto.cnf"))
	if m := uuidLine.FindSubmatch(file); m != nil {
		text = string(m[1])
		hex.Decode(raw[:], bytes.ReplaceAll(m[1], []byte("-"), nil))
	}
	return text, raw
}

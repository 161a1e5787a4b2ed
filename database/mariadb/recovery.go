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
	"strings"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/local"
)

// Trim only saves what crash recovery may remove, and records the crash. A server that starts as a
// replica after a crash truncates its log by itself. The fork may be "".
func (ps *process) Trim(_ context.Context, fork string) error {
	if !ps.host.Gone() {
		return nil
	}
	at, _ := parsePosition(fork) // without one, more is saved
	for _, index := range ps.data.indexes() {
		if err := ps.saveUncommitted(index, at); err != nil {
			return fmt.Errorf("save the transactions that crash recovery may truncate from the binary log: %w", err)
		}
	}
	ps.trimmed.Store(true)
	return nil
}

// saveUncommitted goes back through the logs that crash recovery reads, as far as the tail reaches.
func (ps *process) saveUncommitted(index string, fork position) error {
	paths, err := logfile.Index(index, ps.o.Data)
	if err != nil {
		return err
	}
	var newest logfile.Log
	for i, path := range slices.Backward(paths) {
		cut := cuttable{fork: fork}
		log, err := logfile.Read(ps.o.Data, path, cut.add)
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
		if err := ps.data.noteCrash(newest); err != nil {
			return err
		}
		saved, err := logfile.Keep(ps.o.Data, log, cut.tails[0])
		if err != nil {
			return err
		}
		ps.recordRemoval(cut)
		if saved != "" {
			ps.o.Log.Info("saved a copy of the last transactions in the binary log, in case they never reached the standby", "saved", saved)
		}
		if cut.bounded || filepath.Base(path) == newest.Checkpoint || log.Encrypted && i < len(paths)-1 {
			return nil
		}
	}
	return nil
}

// recordRemoval lists a tail for db extra, if the standby is known to lack it.
func (ps *process) recordRemoval(cut cuttable) {
	var spans []string
	for _, s := range cut.tails[0].Spans() {
		spans = append(spans, fmt.Sprintf("%v to %v", gtidOf(s.First), gtid{s.First.Domain, s.First.Server, s.Last}))
	}
	if len(spans) > 0 && len(cut.fork) > 0 {
		local.AddRemoval(ps.o.Log, ps.o.Data, "GTIDs "+strings.Join(spans, ", "))
	}
}

// cuttable finds the end of one log that crash recovery may cut, and that no other server is known
// to have. Transactions of other servers are in their logs.
type cuttable struct {
	fork position
	// tails are those after each of the last heartbeats, the longest first. A heartbeat locks its
	// row until InnoDB commits it, and InnoDB syncs once a second. So older ones aren't cut.
	tails      [4]logfile.Tail
	bounded    bool // a transaction before the longest tail is safe
	heartbeats int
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
		c.heartbeats++
		c.bounded = c.bounded || c.heartbeats >= len(c.tails)
	}
}

// A server that has truncated its log reuses the GTIDs for whatever it logs next: DDL that its
// recovery completes, the emptying of a MEMORY table, a FLUSH. By GTID these are indistinguishable
// from the truncated transactions, which the primary has and this server lacks.

// crashNote is a file in the data directory of a server that crashed, was started as a replica, and
// has not followed or been promoted since. It names a log from before the crash.
const crashNote = "solevip.crashed"

// noteCrash keeps an earlier note. Recovery may remove logs, but not that of the checkpoint.
func (d *dataDir) noteCrash(newest logfile.Log) error {
	path := filepath.Join(d.o.Data, crashNote)
	if _, err := os.Lstat(path); err == nil {
		return nil
	}
	return confine.WriteNote(path, []byte(cmp.Or(newest.Checkpoint, filepath.Base(newest.Path))))
}

func (d *dataDir) forgetCrash() error { return d.removeNote(crashNote) }

func (d *dataDir) removeNote(name string) error {
	return confine.RemoveNote(filepath.Join(d.o.Data, name))
}

// afterCrash names the log that the server began after the noted crash, or is "".
func (d *dataDir) afterCrash() (string, error) {
	noted, err := local.ReadNote(filepath.Join(d.o.Data, crashNote))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	paths, err := logfile.Index(d.index(), d.o.Data)
	before := slices.IndexFunc(paths, func(path string) bool { return filepath.Base(path) == string(noted) })
	for _, path := range paths[before+1:] { // all, if that one was purged
		log, err := logfile.Read(d.o.Data, path, func(logfile.Log, logfile.Transaction) {})
		if err != nil || log.AtStart {
			return filepath.Base(path), err
		}
	}
	return "", err
}

// withoutReused lowers the state of the primary's log to what this server kept in its crash, where
// it has reused a GTID since. Its later transactions then count as errant. The second result is the
// position that it kept, or nil if it has reused none.
func (re *replication) withoutReused(ctx context.Context, c *session, theirs, logged, applied position) (lowered, kept position, err error) {
	file, err := re.data.afterCrash()
	if err != nil || file == "" {
		return theirs, nil, err
	}
	row, err := c.Row(ctx, "SELECT BINLOG_GTID_POS(?, 4) AS at, @@global.server_id AS id", file)
	if err != nil {
		return nil, nil, err
	}
	if kept, err = parsePosition(row["at"]); err != nil {
		return nil, nil, err
	}
	kept, lowered = append(kept, applied...).last(), slices.Clone(theirs)
	for i, g := range lowered {
		next := gtid{g.domain, g.server, 1}
		if at := slices.IndexFunc(kept, func(k gtid) bool { return k.domain == g.domain }); at >= 0 {
			next.number += kept[at].number
		}
		if fmt.Sprint(g.server) == row["id"] && theirs.has(next) && logged.has(next) {
			lowered[i].number = next.number - 1
		}
	}
	if slices.Equal(lowered, theirs) {
		return theirs, nil, nil
	}
	return lowered, kept, nil
}

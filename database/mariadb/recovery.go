package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/durable"
	"github.com/solevip/solevip/internal/db/failpoint"
)

// trim only saves what crash recovery may remove, and records the crash. A server that starts as a
// replica after a crash truncates its log by itself. The fork may be "".
func (ps *process) trim(_ context.Context, fork string) error {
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
		if saved != "" {
			ps.o.Log.Info("saved a copy of the last transactions in the binary log, in case they never reached the standby", "saved", saved)
		}
		if cut.bounded || filepath.Base(path) == newest.Checkpoint || log.Encrypted && i < len(paths)-1 {
			return nil
		}
	}
	return nil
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
	return durable.WriteFile(path, []byte(cmp.Or(newest.Checkpoint, filepath.Base(newest.Path))))
}

func (d *dataDir) forgetCrash() error {
	err := os.Remove(filepath.Join(d.o.Data, crashNote))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(err, durable.SyncDir(d.o.Data))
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

// refuseReused fails with an [*database.Extra] if this server has reused a GTID of the primary.
func (re *replication) refuseReused(ctx context.Context, c *session, theirs, logged, applied position) error {
	file, err := re.data.afterCrash()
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
	return re.describeErrant(ctx, c, reused, append(slices.DeleteFunc(slices.Clone(theirs), isLater), kept...))
}

// InnoDB doesn't flush a commit at once, because the binary log has it. So an old primary that
// starts as a replica after a crash also truncates acknowledged transactions, and must fetch them
// from its successor. They have its own server_id, and a replica silently drops those unless it is
// semi-synchronous (MDEV-27760).

// resetTime is how long the replica may take to stop after a fetch.
const resetTime = 10 * time.Second

// ownTruncated returns this server's last transaction, in each domain, that the primary's log has
// and its own lacks. A domain without an own write in this log counts only if the replica has yet
// to get there, because the log of a seeded server may have begun later.
func (c *session) ownTruncated(ctx context.Context, primaryState string) (cut, applied position, err error) {
	own, err := c.Row(ctx, "SELECT @@global.server_id AS id, @@global.gtid_slave_pos AS applied, @@global.gtid_binlog_state AS state")
	if err != nil {
		return nil, nil, err
	}
	theirs, err1 := parsePosition(primaryState)
	applied, err2 := parsePosition(own["applied"])
	logged, err3 := parsePosition(own["state"])
	cut = slices.DeleteFunc(theirs.beyond(logged), func(g gtid) bool {
		wrote := logged.has(gtid{domain: g.domain, server: g.server})
		return fmt.Sprint(g.server) != own["id"] || !wrote && applied.reaches(position{g})
	})
	return cut, applied, errors.Join(err1, err2, err3)
}

// refetch fetches the truncated transactions under another server_id, for a replica that must not
// acknowledge. The replica is stopped before and after.
func (c *session) refetch(ctx context.Context, primaryState string, follow func() error) (err error) {
	cut, applied, err := c.ownTruncated(ctx, primaryState)
	if err != nil || applied.reaches(cut) {
		return err
	}
	before, err := c.Row(ctx, "SELECT @@global.server_id AS id, MAX(id) AS session FROM information_schema.processlist")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.db.endRefetch(ctx, before["id"], before["session"])) }()
	if err := c.Do(ctx, fmt.Sprint("SET GLOBAL server_id = ", rand.Uint32()|1<<31), "SET SESSION server_id = "+before["id"]); err != nil {
		return err
	}
	failpoint.Reach("mariadb.refetch.id-borrowed")
	if err := follow(); err != nil {
		return err
	}
	failpoint.Reach("mariadb.refetch.receiving")
	return mysqlbase.Until(ctx, func() (bool, error) {
		f, err := c.facts(ctx)
		applied, _ := parsePosition(f.set["gtid_slave_pos"])
		switch {
		case err != nil || applied.reaches(cut):
			return true, err
		case !f.replica.applies():
			return true, fmt.Errorf("fetch the transactions that crash recovery removed, up to %s: %w", cut, f.replica.whyStopped())
		}
		return false, fmt.Errorf("the transactions that crash recovery removed (up to %s) have not arrived from the primary yet", cut)
	})
}

// endRefetch gives the server its id back. It leaves no replica that could go on with that id, and
// no session that began with the other one.
func (db *connections) endRefetch(ctx context.Context, id, lastSession string) error {
	ctx, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), resetTime)
	defer cancel()
	return db.withSession(ctx, func(c *session) error {
		if err := c.Do(ctx, "STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL server_id = "+id, "SET SESSION server_id = "+id); err != nil {
			return err
		}
		failpoint.Reach("mariadb.refetch.id-restored")
		newer, err := c.Rows(ctx, "SELECT id FROM information_schema.processlist WHERE id <> CONNECTION_ID() AND user <> 'system user' AND id > "+lastSession)
		for _, t := range newer {
			if err := c.Kill(ctx, t["id"]); err != nil {
				return err
			}
		}
		return err
	})
}

// awaitOwn waits until a standby has applied its own truncated transactions, and refuses one that
// skipped them.
func (c *session) awaitOwn(ctx context.Context, there *session, standby database.Peer) error {
	row, err := c.Row(ctx, "SELECT @@global.gtid_binlog_state AS state")
	if err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		switch cut, applied, err := there.ownTruncated(ctx, row["state"]); {
		case err != nil || len(cut) == 0:
			return true, err
		case applied.reaches(cut):
			return true, fmt.Errorf("standby %s lost its own transactions up to %s in a crash; run solevip db rebuild there", standby.Node, cut)
		default:
			return false, fmt.Errorf("standby %s hasn't applied %s yet", standby.Node, cut)
		}
	})
}

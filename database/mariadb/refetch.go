package mariadb

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// InnoDB doesn't flush a commit at once, because the binary log has it. So a former primary that
// starts as a replica after a crash also truncates acknowledged transactions, and must fetch them
// from its successor. They have its own server_id, and a replica silently drops those unless it is
// semi-synchronous (MDEV-27760), which no replica is after a restart.
//
// So the server fetches them under a borrowed server_id, and has no source on disk until InnoDB
// has flushed them. A restart takes the borrowed id and the source away together, whoever starts
// the server, and the next Follow goes on from the last transaction that was applied.

const (
	// refetchNote is a file in the data directory with the [refetch] that was begun last. It stays
	// until the server has a source on disk, or is promoted.
	refetchNote = "solevip.refetch"
	// sourceFile is where the server stores its source.
	sourceFile = "master.info"
	// resetTime is how long the replica may take to stop after a fetch.
	resetTime = 10 * time.Second
	// stateTime is how long a replica that resumes waits for the state of the primary's log.
	stateTime = 2 * time.Second
)

// refetch is what any process needs to finish a fetch.
type refetch struct {
	OwnID       uint32         `json:"OwnID"`
	BorrowedID  uint32         `json:"BorrowedID"`
	LastSession uint64         `json:"LastSession"` // later sessions write under the borrowed id
	Until       string         `json:"Until"`       // the last transactions to fetch
	Source      netip.AddrPort `json:"Source"`
}

// notedRefetch returns the fetch that was begun last, or nil.
func (d *dataDir) notedRefetch() *refetch {
	var r refetch
	if text, _ := local.ReadNote(filepath.Join(d.o.Data, refetchNote)); json.Unmarshal(text, &r) != nil {
		return nil
	}
	return &r
}

// runningRefetch returns the fetch whose id the server still has, or nil.
func (d *dataDir) runningRefetch(f facts) *refetch {
	if r := d.notedRefetch(); r != nil && fmt.Sprint(r.BorrowedID) == f.set["server_id"] {
		return r
	}
	return nil
}

// ownPending returns this server's last transaction, in each domain, that the primary's log has
// after the replica's position.
func (c *session) ownPending(ctx context.Context, there *session) (position, error) {
	theirs, err1 := there.gtids(ctx, "@@global.gtid_binlog_state")
	own, err2 := c.Row(ctx, "SELECT @@global.server_id AS id, @@global.gtid_slave_pos AS applied")
	applied, err3 := parsePosition(own["applied"])
	return slices.DeleteFunc(theirs, func(g gtid) bool {
		return fmt.Sprint(g.server) != own["id"] || applied.reaches(position{g})
	}), cmp.Or(err1, err2, err3)
}

// wouldDropOwn reports whether a stored source leads to transactions of this server, as one that
// release 0.4.0 or an administrator stored may. A replica that has applied a transaction of its
// source is past them. If the primary doesn't answer, the probe finds a skip later.
func (c *session) wouldDropOwn(ctx context.Context, f facts, primary dbstate.Peer) bool {
	applied, _ := parsePosition(f.set["gtid_slave_pos"])
	source := f.replica["master_server_id"]
	if slices.ContainsFunc(applied, func(g gtid) bool { return fmt.Sprint(g.server) == source }) {
		return false
	}
	brief, cancel := mysqlbase.Soon(ctx, stateTime)
	defer cancel()
	there, err := c.db.host.Dial(brief, primary)
	if err != nil {
		return false
	}
	defer there.Close()
	pending, err := c.ownPending(ctx, &session{there, c.db})
	return err == nil && len(pending) > 0
}

// refetch fetches the transactions of this server that only the primary has. The replica is stopped
// before, and afterwards unless ctx has ended.
func (re *replication) refetch(
	ctx context.Context, c, there *session, primary dbstate.Peer, start func() error,
) error {
	pending, err := c.ownPending(ctx, there)
	if err != nil || len(pending) == 0 {
		return err
	}
	r := refetch{BorrowedID: rand.Uint32() | 1<<31, Until: pending.String(), Source: primary.Address}
	row, err := c.Row(ctx, "SELECT @@global.server_id AS id, MAX(id) AS session FROM information_schema.processlist")
	if err != nil {
		return err
	}
	if _, err := fmt.Sscan(row["id"]+" "+row["session"], &r.OwnID, &r.LastSession); err != nil {
		return err
	}
	text, _ := json.Marshal(r)
	if err := confine.WriteNote(filepath.Join(re.o.Data, refetchNote), text); err != nil {
		return err
	}
	re.o.Log.Info("fetching this server's own transactions again, which crash recovery removed", "last", r.Until)
	failpoint.Reach("mariadb.refetch.noted")
	if err := re.keepSourceInMemory(ctx, c); err != nil {
		return err
	}
	failpoint.Reach("mariadb.refetch.source-file-removed")
	err = c.setServerID(ctx, r.BorrowedID, r.OwnID)
	if err == nil {
		failpoint.Reach("mariadb.refetch.id-borrowed")
		err = start()
	}
	if ctx.Err() != nil {
		return cmp.Or(err, context.Cause(ctx))
	} else if err != nil {
		return errors.Join(err, re.data.endRefetch(ctx, c, r))
	}
	failpoint.Reach("mariadb.refetch.receiving")
	return re.finishRefetch(ctx, c, r)
}

func (c *session) setServerID(ctx context.Context, global, own uint32) error {
	return c.Do(ctx, fmt.Sprint("SET GLOBAL server_id = ", global), fmt.Sprint("SET SESSION server_id = ", own))
}

// keepSourceInMemory has the server open a source file without a host, and removes the file's name.
// The server writes to the open file until the next RESET SLAVE ALL.
func (re *replication) keepSourceInMemory(ctx context.Context, c *session) error {
	if err := c.Do(ctx, "RESET SLAVE ALL", "CHANGE MASTER TO MASTER_CONNECT_RETRY = 1"); err != nil {
		return err
	}
	path := filepath.Join(re.o.Data, sourceFile)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		re.o.Log.Warn("master_info_file is not the default; don't start this server by hand until the fetch ends")
		return nil
	}
	return confine.RemoveNote(path)
}

// finishRefetch waits for a running fetch, and ends it. If ctx ends first, the fetch keeps running,
// because one transaction may take longer than a step.
func (re *replication) finishRefetch(ctx context.Context, c *session, r refetch) error {
	until, _ := parsePosition(r.Until)
	err := mysqlbase.Until(ctx, func() (bool, error) {
		f, err := c.facts(ctx)
		applied, _ := parsePosition(f.set["gtid_slave_pos"])
		switch {
		case err != nil || applied.reaches(until):
			return true, err
		case re.sqlThread.mayStepOver(f):
			err := re.sqlThread.stepOver(ctx, c, f)
			return err != nil, cmp.Or(err, errors.New("replay is still behind"))
		case !f.replica.applies():
			return true, f.replica.whyStopped()
		case f.replica["slave_io_running"] != "Yes":
			return true, fmt.Errorf("the replica isn't connected to the primary: %s", f.replica["last_io_error"])
		}
		return false, fmt.Errorf("replay is still behind: %s", f.replica["slave_sql_running_state"])
	})
	if err != nil {
		err = fmt.Errorf("fetch the transactions that crash recovery removed, up to %s: %w", until, err)
	}
	if ctx.Err() != nil {
		return cmp.Or(err, context.Cause(ctx))
	}
	failpoint.Reach("mariadb.refetch.applied")
	return errors.Join(err, re.data.endRefetch(ctx, c, r))
}

// abandonRefetch ends a running fetch, if there is one.
func (d *dataDir) abandonRefetch(ctx context.Context, c *session, f facts) error {
	if r := d.runningRefetch(f); r != nil {
		if err := d.endRefetch(ctx, c, *r); err != nil {
			return err
		}
	}
	if d.notedRefetch() == nil {
		return nil
	}
	return d.removeNote(refetchNote)
}

// endRefetch gives the server its id back. It leaves no replica that could go on with that id, and
// no other session that began with the borrowed one.
func (d *dataDir) endRefetch(ctx context.Context, c *session, r refetch) error {
	ctx, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), resetTime)
	defer cancel()
	if err := c.Do(ctx, "STOP SLAVE", "RESET SLAVE ALL"); err != nil {
		return err
	}
	failpoint.Reach("mariadb.refetch.stopped")
	if err := c.setServerID(ctx, r.OwnID, r.OwnID); err != nil {
		return err
	}
	newer, err := c.Rows(ctx, fmt.Sprint(`SELECT id FROM information_schema.processlist
		WHERE id <> CONNECTION_ID() AND user <> 'system user' AND id > `, r.LastSession))
	for _, t := range newer {
		err = cmp.Or(err, c.Kill(ctx, t["id"]))
	}
	failpoint.Reach("mariadb.refetch.id-restored")
	return err
}

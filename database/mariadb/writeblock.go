package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// Administrators write despite read_only, and MariaDB has no super_read_only. So on a replica, the
// write block makes transactions read-only by default. That would also forbid temporary tables, so
// init_connect undoes it for ordinary accounts. Administrators skip init_connect, and stay read-only
// unless they say otherwise. init_slave exempts the applier.
//
// solevip's statements in these two variables tell a later daemon that the default is solevip's.
// All of it ends with the server's process, so a restored server can be recovered as usual.

const (
	exemptApplier = "SET SESSION TRANSACTION READ WRITE" + mysqlbase.OwnStatement

	// writableLock begins the name of a lock that each exempt session takes, because the server
	// doesn't show another session's variables. A reset of the connection ends both.
	writableLock = "solevip.writable."

	// exemptClient leaves out an account that runs init_connect, and may still ignore read_only. It
	// does so only while the default is read-only, because the sessions that a promotion disconnects may
	// be back before this statement is removed. No limit of the operator's may make it fail, because
	// that would refuse the login.
	exemptClient = "SET STATEMENT sql_big_selects = 1, max_statement_time = 0 FOR " +
		"SET SESSION %[1]s = @@global.%[1]s AND EXISTS (SELECT 1 FROM information_schema.user_privileges " +
		"WHERE privilege_type LIKE 'READ_ONLY ADMIN' AND REPLACE(grantee, '''', '') = CURRENT_USER()) " +
		"OR GET_LOCK(CONCAT('" + writableLock + "', CONNECTION_ID()), 0) IS NULL" + mysqlbase.OwnStatement

	// hasWriteBlock is the first result of [facts.writeBlock] as an SQL condition.
	hasWriteBlock = "(LOCATE('" + writableLock + "', IFNULL(@@global.init_connect, '')) + " +
		"LOCATE('" + exemptApplier + "', IFNULL(@@global.init_slave, '')) > 0)"

	errReadOnlyTransaction = "1792"

	// optionsTime is how long the block waits for the operator's options. A demotion may be waiting.
	optionsTime = 500 * time.Millisecond
)

// accessVariable has had its present name since 11.1.
func (f facts) accessVariable() string {
	if _, known := f.set["transaction_read_only"]; known {
		return "transaction_read_only"
	}
	return "tx_read_only"
}

func (f facts) exemptClient() string { return fmt.Sprintf(exemptClient, f.accessVariable()) }

// writeBlock reports whether any part of the block is in place, and whether all parts are. An
// operator may replace either variable at any time.
func (f facts) writeBlock() (partly, fully bool) {
	clients := strings.Contains(f.set["init_connect"], f.exemptClient())
	applier := strings.Contains(f.set["init_slave"], exemptApplier)
	return clients || applier || f.blocked, clients && applier && f.set[f.accessVariable()] == "ON"
}

// recallWriteBlock reports whether the default has been read-only ever since it was seen with the
// block. An operator who replaces both variables would otherwise make it outlast a promotion.
func (db *connections) recallWriteBlock(f facts) bool {
	if marked, _ := f.writeBlock(); f.set[f.accessVariable()] != "ON" {
		db.blocked.Store(nil)
	} else if marked {
		db.blocked.Store(&f.process)
	}
	p := db.blocked.Load()
	return p != nil && *p == f.process
}

// awaitsUpgrade reports whether mariadb-upgrade has work to do, or is doing it. It writes as root,
// in sessions that nobody can exempt. It creates its file when it begins, and fills it at the end.
func (db *connections) awaitsUpgrade(f facts) bool {
	series := func(version string) []int {
		var major, minor int
		fmt.Sscanf(version, "%d.%d", &major, &minor)
		return []int{major, minor}
	}
	notes := readUpgradeNotes(db.o.Data)
	for _, version := range notes {
		if slices.Compare(series(version), series(f.set["version"])) >= 0 {
			return false
		}
	}
	return len(notes) > 0
}

// wantsWriteBlock leaves a default alone that the operator has set.
func (db *connections) wantsWriteBlock(f facts) bool {
	is, _ := db.choices.last(f.process)
	partly, _ := f.writeBlock()
	return !is.access && (partly || f.set[f.accessVariable()] == "OFF") && !db.awaitsUpgrade(f)
}

// needsWriteBlock reports whether a replica lacks the block, even one that is stopped.
func (db *connections) needsWriteBlock(f facts) bool {
	_, fully := f.writeBlock()
	return !fully && !f.writable() && f.replica != nil && db.wantsWriteBlock(f)
}

// hasStaleWriteBlock reports whether the block is in the way of mariadb-upgrade, or was set before
// the operator's options could be read.
func (db *connections) hasStaleWriteBlock(f facts) bool {
	partly, _ := f.writeBlock()
	return partly && !db.wantsWriteBlock(f)
}

func (db *connections) writeBlockProblems(f facts) []dbstate.Problem {
	p := dbstate.Problem{Code: problem.BeingFixed, Fixable: true}
	switch {
	case db.needsWriteBlock(f):
		p.Text = "administrators can write to this replica; solevip makes their sessions read-only"
	case db.hasStaleWriteBlock(f):
		p.Text = "solevip lets administrators write to this replica, for mariadb-upgrade or by your option file"
	case f.replica.receives() && db.awaitsUpgrade(f):
		p = dbstate.Problem{
			Code:   problem.WritableReplica,
			Text:   "administrators can write to this replica until its system tables are upgraded",
			Remedy: "on the replica", Command: problem.Command("mariadb-upgrade", "--skip-write-binlog"),
		}
	default:
		return nil
	}
	return []dbstate.Problem{p}
}

// blockWrites affects only new sessions. The exemptions come first, so no client meets the default alone.
func (c *session) blockWrites(ctx context.Context, f facts) error {
	if _, known := c.db.choices.last(f.process); !known {
		brief, cancel := mysqlbase.Soon(ctx, optionsTime)
		defer cancel()
		if _, err := c.db.choices.read(brief, f.process); err != nil {
			c.db.o.Log.Debug("could not read the server's options", "err", err)
		}
	}
	if _, fully := f.writeBlock(); fully || !c.db.wantsWriteBlock(f) {
		return nil
	}
	if err := c.AddStatement(ctx, "init_slave", exemptApplier); err != nil {
		return err
	}
	if err := c.AddStatement(ctx, "init_connect", f.exemptClient()); err != nil {
		return err
	}
	return c.Exec(ctx, "SET GLOBAL TRANSACTION READ ONLY")
}

// unblockWrites disconnects the sessions that would stay read-only. It returns those that it has
// spared for now. The exemptions go last, so the next call finishes an interrupted one.
func (c *session) unblockWrites(ctx context.Context, f facts) (spared []string, err error) {
	if partly, _ := f.writeBlock(); !partly {
		return nil, nil
	}
	if err := c.Exec(ctx, "SET GLOBAL TRANSACTION READ WRITE"); err != nil {
		return nil, err
	}
	if spared, err = c.db.mover().EndUnmarked(ctx, c.Session, writableLock, nil); err != nil {
		c.db.o.Log.Warn("could not disconnect administrators; their sessions stay read-only", "err", err)
	}
	if err := c.RemoveStatement(ctx, "init_connect", f.exemptClient()); err != nil {
		return spared, err
	}
	return spared, c.RemoveStatement(ctx, "init_slave", exemptApplier)
}

// endSpared disconnects the remaining read-only sessions of a new primary when their work is done.
func (ro *role) endSpared(f facts, spared []string) {
	if len(spared) == 0 {
		return
	}
	ro.tasks.start(context.Background(), "end read-only sessions", func(ctx context.Context) {
		for len(spared) > 0 && sleep.For(ctx, time.Second) && ro.host.Find() == f.process {
			ro.probe.background(ro.db.with(func(c *session, ctx context.Context) error {
				left, err := ro.db.mover().EndUnmarked(ctx, c.Session, writableLock, spared)
				if err == nil {
					spared = left
				}
				return err
			}))(ctx)
		}
	})
}

// prepareReplica gives a server that is about to replicate its format and its write block.
// Replication matters more, so a failure is left to fix.
func (c *session) prepareReplica(ctx context.Context, f facts) {
	if err := errors.Join(c.setRowFormat(ctx, f), c.blockWrites(ctx, f)); err != nil {
		c.db.o.Log.Debug("the replica's binlog_format or write block is not set yet", "err", err)
	}
}

// startApplier runs a statement that starts the applier. Parallel workers don't run init_slave, and
// copy the global values while the statement runs. So for them, those are changed meanwhile.
func (c *session) startApplier(ctx context.Context, start string) error {
	now, err := c.Row(ctx, "SELECT @@global.slave_parallel_threads AS workers")
	if err != nil {
		return err
	}
	if now["workers"] == "0" {
		return c.Exec(ctx, start)
	}
	f, err := c.variables(ctx)
	if err != nil {
		return err
	}
	var before, after []string
	if strings.Contains(f.set["init_slave"], keepFormat) && f.set["binlog_format"] == "ROW" {
		before, after = []string{"SET GLOBAL binlog_format = MIXED"}, []string{"SET GLOBAL binlog_format = ROW"}
	}
	if partly, _ := f.writeBlock(); partly && f.set[f.accessVariable()] == "ON" {
		before = append(before, "SET GLOBAL TRANSACTION READ WRITE")
		after = append(after, "SET GLOBAL TRANSACTION READ ONLY")
	}
	err = c.Do(ctx, append(before, start)...)
	ctx, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	return cmp.Or(err, c.Do(ctx, after...))
}

// refusedByBlock is a key that solevip adds to a replica's status: see [facts.excuseWorkers].
const refusedByBlock = "refused by the write block"

// excuseWorkers turns the error of parallel workers that somebody else has started into a pause.
// They have failed before their first change, and work once solevip starts them.
func (f facts) excuseWorkers() {
	if partly, _ := f.writeBlock(); partly && f.replica["last_sql_errno"] == errReadOnlyTransaction {
		f.replica["last_sql_errno"], f.replica["last_sql_error"], f.replica[refusedByBlock] = "0", "", "Yes"
	}
}

// refused reports whether the write block has stopped an applier that was meant to run on.
func (r replica) refused() bool {
	return r.paused() && r[refusedByBlock] != "" && r["until_condition"] == "None"
}

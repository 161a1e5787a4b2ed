package mariadb

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// stuckAfter is longer than a commit should wait for its acknowledgement.
const stuckAfter = 500 * time.Millisecond

// stuck reports whether a commit is overdue although a semi-sync replica is connected.
func (f facts) stuck() bool {
	return overdue(f.firstWaiting()) && f.hasAckClient()
}

// releaseCommits releases commits that the standby has received, and whose acknowledgement was
// lost.
//
// A replica that reconnects reports its GTID position, but the server doesn't count that as an
// acknowledgement: the commit waits until the next transaction is acknowledged. Only one more
// commit group enters the log meanwhile. If the replica had received that too before the link
// broke, nothing is left to send, and all writes hang forever (10.11).
func (re *replication) releaseCommits(ctx context.Context, f facts) error {
	if !f.stuck() {
		return nil
	}
	there, standby, err := re.dialStandby(ctx, f)
	if err != nil {
		return err
	}
	defer there.Close()
	return re.db.withSession(ctx, func(c *session) error {
		return mysqlbase.Until(ctx, func() (bool, error) { return c.releaseFirst(ctx, there, standby) })
	})
}

// releaseFirst releases the first waiting commit if the standby has it, and reports whether no
// commit is overdue any more. KILL makes the commit succeed. It names the statement, because the
// session may have moved on to its next commit.
func (c *session) releaseFirst(ctx context.Context, there *session, standby dbstate.Peer) (done bool, err error) {
	f, err1 := c.facts(ctx)
	// Read after the commit was seen to wait, or had ended, so it is part of this.
	written, err2 := c.gtids(ctx, "@@global.gtid_binlog_pos")
	if err := cmp.Or(err1, err2); err != nil {
		return true, err
	}
	if _, err := c.acknowledgesAlone(ctx, there, standby); err != nil && !(errors.Is(err, errOthersAcknowledge) && c.db.host.Replacing()) {
		return false, err
	}
	r, failed := there.replica(ctx)
	if received, err := parsePosition(r["gtid_io_pos"]); failed != nil || err != nil || !received.reaches(written) {
		return failed != nil, cmp.Or(failed, err)
	}
	first := f.firstWaiting()
	if !overdue(first) {
		return true, nil
	}
	if err := c.Exec(ctx, "KILL QUERY ID "+first["query_id"]); err != nil && !mysqlbase.Is(err, errNoSuchQuery) {
		return true, err
	}
	return false, nil
}

package mariadb

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// InnoDB doesn't write a commit out at once, because the binary log has it. So a former writer that
// starts as a replica after a crash also cuts acknowledged transactions, and must fetch them from its
// successor. They have its own server_id, and a replica drops those without a word unless it is
// semi-synchronous (MDEV-27760).

// resetTime is how long the replica may take to stop after a fetch.
const resetTime = 10 * time.Second

// ownCut is the last transaction of this server, in each domain, that a writer's log has and its own
// lacks. A domain in which this log knows of no own write counts only if the replica has yet to get
// there: a copy's log may have begun later.
func (c *session) ownCut(ctx context.Context, writerState string) (cut, applied position, err error) {
	own, err := c.Row(ctx, "SELECT @@global.server_id AS id, @@global.gtid_slave_pos AS applied, @@global.gtid_binlog_state AS state")
	if err != nil {
		return nil, nil, err
	}
	theirs, err1 := parsePosition(writerState)
	applied, err2 := parsePosition(own["applied"])
	logged, err3 := parsePosition(own["state"])
	cut = slices.DeleteFunc(theirs.beyond(logged), func(g gtid) bool {
		wrote := logged.has(gtid{domain: g.domain, server: g.server})
		return fmt.Sprint(g.server) != own["id"] || !wrote && applied.reaches(position{g})
	})
	return cut, applied, errors.Join(err1, err2, err3)
}

// refetch gets what was cut for a replica that may not acknowledge, under another server_id. The
// replica is stopped before and after.
func (c *session) refetch(ctx context.Context, writerState string, follow func() error) (err error) {
	cut, applied, err := c.ownCut(ctx, writerState)
	if err != nil || applied.reaches(cut) {
		return err
	}
	before, err := c.Row(ctx, "SELECT @@global.server_id AS id, MAX(id) AS session FROM information_schema.processlist")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.s.endRefetch(ctx, before["id"], before["session"])) }()
	if err := c.Do(ctx, fmt.Sprint("SET GLOBAL server_id = ", rand.Uint32()|1<<31), "SET SESSION server_id = "+before["id"]); err != nil {
		return err
	}
	if err := follow(); err != nil {
		return err
	}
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
func (s *Server) endRefetch(ctx context.Context, id, lastSession string) error {
	ctx, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), resetTime)
	defer cancel()
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Do(ctx, "STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL server_id = "+id, "SET SESSION server_id = "+id); err != nil {
		return err
	}
	newer, err := c.Rows(ctx, "SELECT id FROM information_schema.processlist WHERE id <> CONNECTION_ID() AND user <> 'system user' AND id > "+lastSession)
	for _, t := range newer {
		if err := c.Exec(ctx, "KILL "+t["id"]); err != nil && !mysqlbase.Is(err, mysqlbase.ErrNoSuchThread) {
			return err
		}
	}
	return err
}

// awaitOwn refuses a partner that went past what it had cut, and waits for one that has yet to apply it.
func (c *session) awaitOwn(ctx context.Context, there *session, partner database.Peer) error {
	row, err := c.Row(ctx, "SELECT @@global.gtid_binlog_state AS state")
	if err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		switch cut, applied, err := there.ownCut(ctx, row["state"]); {
		case err != nil || len(cut) == 0:
			return true, err
		case applied.reaches(cut):
			return true, fmt.Errorf("standby %s lost its own transactions up to %s in a crash; run solevip db rebuild there", partner.Node, cut)
		default:
			return false, fmt.Errorf("standby %s hasn't applied %s yet", partner.Node, cut)
		}
	})
}

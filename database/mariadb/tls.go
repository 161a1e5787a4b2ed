package mariadb

import (
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// applyTime is how long commits may wait while a replica without lag applies the rest of its relay log.
const applyTime = 500 * time.Millisecond

// needsOtherTLS reports whether a replica that is not connected must be set up again. After a failed
// handshake it first logs in at the primary. That fails for an impostor, and lifts a block that
// such handshakes have caused.
func (re *replication) needsOtherTLS(ctx context.Context, c *session, f facts, primary dbstate.Peer) (bool, error) {
	if !re.host.Trust.Active() || !f.follows(primary) || f.replica["slave_io_running"] == "Yes" {
		return false, nil
	}
	errno := f.replica["last_io_errno"]
	if errno == mysqlbase.ErrnoTLS {
		re.host.Trust.NoteRefusal(ctx, primary.Address)
	}
	if errno == mysqlbase.ErrnoTLS || errno == mysqlbase.ErrnoBlocked {
		there, err := re.db.logIn(ctx, c, primary)
		if err != nil {
			return false, err
		}
		there.Close()
	}
	options, err := re.host.RenewTrust(f.replica, "MASTER")
	return options != "", err
}

// fixTLS gives a connected replica other TLS settings. That discards its relay log, so it first
// applies all that it has received. A standby thus keeps its place.
func (re *replication) fixTLS(ctx context.Context, c *session, f facts) error {
	options, err := re.host.RenewTrust(f.replica, "MASTER")
	r := f.replica
	if options == "" || r["slave_io_running"] != "Yes" || r["seconds_behind_master"] != "0" ||
		re.data.runningRefetch(f) != nil {
		return err
	}
	// A replica must not give up a working connection for a primary that it can't reach.
	there, err := re.db.logIn(ctx, c, dbstate.Peer{Node: "the primary", Address: r.source()})
	if err != nil {
		return err
	}
	there.Close()
	ctx, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), resetTime) // the threads must not stay stopped
	defer cancel()
	probe := re.role.probe
	before := probe.incarnation(f)
	return re.host.Reconnect(before, func() (string, error) {
		err := c.Do(ctx, "SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1", "STOP SLAVE IO_THREAD")
		if err != nil {
			return "", err
		}
		applied, err := c.awaitApplied(ctx)
		if err != nil || probe.incarnation(applied) != before {
			return "", errors.Join(err, c.Exec(ctx, "START SLAVE IO_THREAD"))
		}
		err = c.Do(ctx, "STOP SLAVE", "CHANGE MASTER TO "+options)
		if err := errors.Join(err, c.startApplier(ctx, "START SLAVE")); err != nil {
			return "", err
		}
		brief, cancel := mysqlbase.Soon(ctx, stateTime)
		defer cancel()
		// The threads have replaced the relay log by then. The next check reports a source that has failed.
		_ = re.db.withSession(brief, func(c *session) error { return c.receives(brief, false) })
		after, err := c.facts(ctx)
		if err != nil || after.process != f.process {
			return "", err
		}
		return probe.incarnation(after), nil
	})
}

// awaitApplied waits briefly until the relay log is applied. The receiver is stopped.
func (c *session) awaitApplied(ctx context.Context) (f facts, err error) {
	began := time.Now()
	err = mysqlbase.Until(ctx, func() (_ bool, err error) {
		if f, err = c.facts(ctx); err != nil || !f.replica.left(f.set["gtid_slave_pos"]) {
			return true, err
		}
		return time.Since(began) > applyTime, errors.New("the replica hasn't applied its relay log yet")
	})
	return f, err
}

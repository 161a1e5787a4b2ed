package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/poll"
)

// enableSync commits a marker, and waits until the standby reports it as received. The standby then
// has all earlier commits. Enabling semi-sync alone proves nothing about commits that were in
// transit.
func (re *replication) enableSync(ctx context.Context, c *session, standby dbstate.Peer) error {
	there, err := re.db.remote(ctx, c, standby)
	if err != nil {
		return err
	}
	defer there.Close()
	members := append(slices.DeleteFunc(re.replicas.members(), func(p dbstate.Peer) bool { return p == standby }), standby)
	formerHost, paused := re.replicas.hostOf(standby), false
	err = mysqlbase.Until(ctx, func() (bool, error) {
		alone, err := c.acknowledgesAlone(ctx, there, standby)
		if _, rivals := re.host.Rivals(); len(rivals) > 0 && (err == nil || errors.Is(err, errOthersAcknowledge)) {
			if err := c.awaitNear(ctx, there, standby); err != nil { // a former standby acknowledges until then
				return true, err
			}
			_, _ = c.releaseFirst(ctx, there, standby) // a waiting GRANT would block the next step
			if err := re.shutOut(c, ctx); err != nil {
				return true, err
			}
			alone, err = c.acknowledgesAlone(ctx, there, standby)
		}
		if err == nil || errors.Is(err, errOthersAcknowledge) {
			if failed := re.replicas.turn.Do(ctx, func() error { return re.identifyAndEvict(ctx, members) }); failed != nil {
				return false, errors.Join(err, failed)
			}
		}
		if errors.Is(err, errOthersAcknowledge) && !paused {
			var failed error
			if paused, failed = re.host.PauseSharedAddress(ctx, c.Session, re.replicas.hostOf); failed != nil {
				return true, failed
			}
		}
		return alone, err
	})
	if _, rivals := re.host.Rivals(); err == nil && len(rivals) > 0 && re.replicas.hostOf(standby) != formerHost {
		err = re.shutOut(c, ctx) // a rival may have the address that was spared for the standby
	}
	if err != nil {
		return err
	}
	if err := re.host.RefuseSharedAddress(ctx, re.replicas.hostOf); err != nil {
		return err
	}
	if err := c.awaitNear(ctx, there, standby); err != nil {
		return err
	}
	failpoint.Reach("mariadb.enable-sync.others-shut-out")
	if err := c.awaitOwn(ctx, there, standby); err != nil {
		return err
	}
	if err := re.db.setSemiSync(ctx, true); err != nil {
		return err
	}
	failpoint.Reach("mariadb.enable-sync.commits-wait")
	marker, err := re.commitMarker(ctx, func() error {
		_, err := c.releaseFirst(ctx, there, standby)
		return err
	})
	if err != nil {
		return err
	}
	if err := there.awaitReceived(ctx, marker); err != nil {
		return fmt.Errorf("standby %s hasn't received the test write: %w", standby.Node, err)
	}
	if _, err = c.acknowledgesAlone(ctx, there, standby); err == nil {
		re.replicas.setStandby(&standby)
	}
	return err
}

// awaitNear returns when the standby has nearly all of the primary's log.
func (c *session) awaitNear(ctx context.Context, there *session, standby dbstate.Peer) error {
	var approach poll.Approach
	return mysqlbase.Until(ctx, func() (bool, error) {
		written, err := c.gtids(ctx, "@@global.gtid_binlog_pos")
		if err != nil {
			return true, err
		}
		began := time.Now()
		brief, cancel := mysqlbase.Soon(ctx, poll.Near)
		defer cancel()
		var received position
		err = mysqlbase.Until(brief, func() (bool, error) {
			r, err := there.replica(ctx)
			received, _ = parsePosition(r["gtid_io_pos"])
			return err != nil || received.reaches(written), err
		})
		if err != nil && brief.Err() != nil {
			return false, fmt.Errorf("standby %s is still far behind (received %s, primary at %s)", standby.Node, cmp.Or(fmt.Sprint(received), "nothing"), written)
		}
		return err != nil || approach.Close(time.Since(began)), err
	})
}

// setSemiSync makes commits wait for a replica without a timeout, or turns that off. Turning it off
// releases the waiting commits as successful.
func (db *connections) setSemiSync(ctx context.Context, on bool) error {
	c, err := db.host.Switch(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if !on {
		return c.Exec(ctx, "SET GLOBAL rpl_semi_sync_master_enabled = OFF")
	}
	return c.Do(ctx, "SET GLOBAL rpl_semi_sync_master_timeout = "+mysqlbase.WaitForever, "SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC",
		"SET GLOBAL rpl_semi_sync_master_wait_no_slave = ON", "SET GLOBAL rpl_semi_sync_master_enabled = ON")
}

var errOthersAcknowledge = errors.New("turn rpl_semi_sync_slave_enabled off on the other replicas")

// acknowledgesAlone reports whether the standby is connected to this server, and is the only
// replica that acknowledges.
func (c *session) acknowledgesAlone(ctx context.Context, there *session, standby dbstate.Peer) (bool, error) {
	r, err1 := there.replica(ctx)
	self, err2 := c.Row(ctx, `SELECT @@global.server_id AS id, (SELECT variable_value FROM information_schema.global_status
		WHERE variable_name = 'Rpl_semi_sync_master_clients') AS clients`)
	answers, err3 := there.Row(ctx, "SELECT variable_value AS status FROM information_schema.global_status WHERE variable_name = 'Rpl_semi_sync_slave_status'")
	n, _ := strconv.Atoi(self["clients"])
	switch err := cmp.Or(err1, err2, err3); {
	case err != nil:
		return true, err
	case r["slave_io_running"] != "Yes" || r["master_server_id"] != self["id"]:
		return false, fmt.Errorf("standby %s isn't replicating from the primary: %s", standby.Node, r["last_io_error"])
	case answers["status"] != "ON":
		return false, fmt.Errorf("standby %s doesn't acknowledge commits: semi-synchronous replication is off there", standby.Node)
	case n == 0:
		return false, fmt.Errorf("standby %s isn't connected yet", standby.Node)
	case n > 1:
		return false, fmt.Errorf("%d replicas acknowledge commits, but only the synchronous standby %s may: %w", n, standby.Node, errOthersAcknowledge)
	}
	return true, nil
}

// commitMarker writes a row, and returns its GTID once the standby has acknowledged it. Meanwhile
// it calls release periodically. An abandoned write keeps waiting in the server, because KILL would
// commit it on this server only.
func (re *replication) commitMarker(ctx context.Context, release func() error) (position, error) {
	c, err := re.db.forWriting(ctx, re.host.Lasting)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	before, err := c.gtids(ctx, "@@last_gtid") // a pooled session may have written earlier
	if err == nil {
		err = c.BeginMarker(ctx)
	}
	if err == nil {
		err = meanwhile(stuckAfter/10, release, func() error { return c.Exec(ctx, "COMMIT") })
	}
	if err != nil {
		return nil, fmt.Errorf("test write for synchronous replication: %w", err)
	}
	at, err := c.gtids(ctx, "@@last_gtid")
	if err == nil && (len(at) == 0 || at.String() == before.String()) {
		err = database.ErrNotLogged
	}
	return at, err
}

func (re *replication) DisableSync(ctx context.Context) error {
	if err := re.db.setSemiSync(ctx, false); err != nil {
		return err
	}
	re.replicas.setStandby(nil)
	return nil
}

// awaitReceived waits until a replica has received the log up to a position.
func (c *session) awaitReceived(ctx context.Context, at position) error {
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, err := c.replica(ctx)
		received, _ := parsePosition(r["gtid_io_pos"])
		return received.reaches(at) || err != nil, err
	})
}

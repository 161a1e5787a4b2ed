package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/poll"
)

// enableSync proves the standby complete with a write of its own. Enabling semi-sync is not enough,
// because a commit that is half done at that moment doesn't wait.
func (r *replication) enableSync(ctx context.Context, standby dbstate.Peer) error {
	return r.db.with(ctx, func(c session, f facts) error {
		there, err := r.db.remote(ctx, c, standby)
		if err != nil {
			return err
		}
		defer there.Close()
		if err := r.synchronize(ctx, c, there, f, standby); err != nil {
			return fmt.Errorf("standby %s: %w", standby.Node, err)
		}
		return r.host.RefuseSharedAddress(ctx, r.replicas.hostOf)
	})
}

func (r *replication) synchronize(ctx context.Context, c, there session, f facts, standby dbstate.Peer) error {
	var approach poll.Approach
	_, rivals := r.host.Rivals() // a former standby acknowledges until this one is near
	var interrupted []string
	err := mysqlbase.Until(ctx, func() (_ bool, err error) {
		if done, err := r.acknowledgesAlone(ctx, c, there, f, standby, rivals...); err != nil {
			return done, err
		}
		began := time.Now()
		if err := c.awaitReceived(ctx, there); err != nil {
			return true, err
		}
		if !approach.Close(time.Since(began)) {
			return false, errors.New("replication is still far behind")
		}
		interrupted, err = r.shutOut(ctx, c)
		return true, err
	})
	if err != nil {
		return err
	}
	failpoint.Reach("mysql.enable-sync.others-shut-out")
	if err := r.db.setSemiSync(ctx, true); err != nil {
		return err
	}
	failpoint.Reach("mysql.enable-sync.commits-wait")
	if err := cmp.Or(r.commitMarker(ctx), c.awaitDumpsEnd(ctx, interrupted)); err != nil {
		return fmt.Errorf("test write for synchronous replication: %w", err)
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		if done, err := r.acknowledgesAlone(ctx, c, there, f, standby); err != nil {
			return done, err
		}
		began := time.Now()
		err := c.awaitReceived(ctx, there)
		if err == nil {
			r.replicas.noteConfirmed(began)
		}
		return true, err
	})
}

// acknowledgesAlone fails unless the standby replicates from this server, and no foreign replica
// acknowledges. It evicts those. It returns false with an error that may be temporary.
func (r *replication) acknowledgesAlone(ctx context.Context, c, there session, f facts, standby dbstate.Peer, tolerated ...dbstate.Peer) (done bool, err error) {
	err = r.evicting.Do(ctx, func() error { // the Evict task must not take the standby for foreign meanwhile
		if err := r.replicas.identify(ctx, c, there, standby); err != nil {
			done = !errors.Is(err, errNotReceiving) && !errors.Is(err, errNotAcknowledging)
			return err
		}
		acks, err := c.acknowledgers(ctx)
		foreign := r.replicas.classify(acks, append(tolerated, standby)).foreign
		if err == nil && len(r.replicas.entitled()) > 0 {
			err = r.disconnect(ctx, c, f, foreign)
		}
		if done = err != nil || len(foreign) == 0; done {
			return err
		}
		return fmt.Errorf("%s acknowledges commits, but only the synchronous standby may: turn rpl_semi_sync_replica_enabled off there", foreign[0])
	})
	return done, err
}

// awaitReceived returns when a replica has received all that is logged here now.
func (c session) awaitReceived(ctx context.Context, there session) error {
	written, err := c.logged(ctx)
	if err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, _, err := there.replica(ctx)
		if err != nil {
			return true, err
		}
		left, err := c.lacking(ctx, written, r["retrieved_gtid_set"], r["executed_gtid_set"])
		if err != nil || left == "" {
			return true, err
		}
		return false, fmt.Errorf("the replica hasn't received %s", left)
	})
}

// commitMarker commits a row, which waits for the standby like any other write.
func (r *replication) commitMarker(ctx context.Context) error {
	c, err := r.host.Lasting(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	before, err := session{c}.value(ctx, "@@global.gtid_executed")
	if err != nil {
		return err
	}
	if err := c.BeginMarker(ctx); err != nil {
		return err
	}
	if err := c.Exec(ctx, "COMMIT"); err != nil {
		return err
	}
	after, err := session{c}.value(ctx, "@@global.gtid_executed")
	if err == nil && after == before {
		return database.ErrNotLogged
	}
	return err
}

const semiSyncOff = "SET GLOBAL rpl_semi_sync_source_enabled = OFF"

// setSemiSync makes commits wait without a timeout, or not at all. Off releases waiting commits.
func (db connections) setSemiSync(ctx context.Context, on bool) error {
	if !on {
		_, err := mysqlbase.Once(ctx, db.host.Switch, semiSyncOff)
		return err
	}
	statement := "SET"
	for _, r := range waitRules {
		statement += " GLOBAL " + r.name + " = " + r.want + ","
	}
	if _, err := mysqlbase.Once(ctx, db.host.Switch, statement+" GLOBAL rpl_semi_sync_source_enabled = ON"); err != nil {
		return err
	}
	status, err := mysqlbase.Once(ctx, db.host.Switch, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_status'")
	if status["value"] == "OFF" { // after a timeout, only toggling this variable resumes the waits
		_, err = mysqlbase.Once(ctx, db.host.Switch, "SET GLOBAL rpl_semi_sync_source_wait_no_replica = OFF, GLOBAL rpl_semi_sync_source_wait_no_replica = ON")
	}
	return err
}

const (
	// listTime limits the search for acknowledging replicas. A waiting GRANT blocks it.
	listTime = 200 * time.Millisecond
	// wakeAfter is how long switching semi-sync off may take until those are disconnected.
	wakeAfter = 30 * time.Millisecond
)

// DisableSync avoids a pause of logins. The server locks its global variables until the thread that
// reads acknowledgements has ended, and that thread sleeps for up to a second unless a replica's
// connection closes. The replica reconnects by itself.
func (r *replication) DisableSync(ctx context.Context) error {
	switcher, err := r.host.Switch(ctx) // first: while logins are blocked, only one connection may be left
	if err != nil {
		return err
	}
	defer switcher.Close()
	brief, cancel := mysqlbase.Soon(ctx, listTime)
	defer cancel()
	c, err := r.host.Session(brief)
	if err != nil {
		return switcher.Exec(ctx, semiSyncOff)
	}
	defer c.Close()
	connected, _ := session{c}.acknowledgers(brief) // a failure here or below only costs that second
	done := make(chan error, 1)
	go func() { done <- switcher.Exec(ctx, semiSyncOff) }()
	select {
	case err := <-done:
		return err
	case <-time.After(wakeAfter):
	}
	for _, replica := range connected {
		_ = c.Interrupt(ctx, replica.session) // not KILL: see [session.awaitDumpsEnd]
	}
	return <-done
}

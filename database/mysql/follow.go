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
	"github.com/solevip/solevip/database/internal/mysqldelay"
)

const needsRebuild = "the primary's binary logs don't have the transactions that this replica needs; rebuild the replica: solevip db rebuild"

// errSourceLog is the receiver's error number when the source can't read its binary log for it.
const errSourceLog = "13114"

func (r *replication) Follow(ctx context.Context, primary dbstate.Peer, standby bool) error {
	return r.db.with(ctx, func(c session, f facts) error {
		if err := r.files.removeOldData(); err != nil { // the daemon may have exited during a rebuild
			return err
		}
		if !f.on("read_only") {
			if err := r.role.Demote(ctx, false); err != nil {
				return err
			}
		}
		moves := r.host.Expected().MayBeDeposed(f.source(), primary)
		// The primary may refuse the login until this server has stopped acknowledging.
		if err := errors.Join(c.setAcknowledging(ctx, f, standby && !moves && f.on("rpl_semi_sync_replica_enabled")), r.host.LetIn(ctx, c.Session, true)); err != nil {
			return err
		}
		// A former source may be dead, and commits must not wait for its node's answer.
		if f.replica["last_io_errno"] == mysqlbase.ErrnoTLS && f.source() == primary.Address {
			r.host.Trust.NoteRefusal(ctx, f.source())
		}
		there, err := r.db.remote(ctx, c, primary)
		if err != nil {
			return err
		}
		defer there.Close()
		theirs, err1 := there.logged(ctx)
		promotions, err2 := r.files.uncheckedPromotions(ctx, c, r.host.Expected().Promotions, theirs)
		if err := cmp.Or(err1, err2); err != nil {
			return err
		}
		var unapplied error
		isSetUp := f.follows(primary) && !r.host.Delay.IsLost(f.replica, f.copy)
		if isSetUp { // so the relay log stays
			unapplied = c.applyDoubtful(ctx, f, theirs, promotions)
		}
		if errors.Is(unapplied, errDelayed) {
			isSetUp, unapplied = false, nil
		}
		if err := cmp.Or(r.checkCanFollow(ctx, c, there, f, promotions), unapplied); err != nil {
			return c.stopIfErrant(ctx, f, primary, err)
		}
		if err := c.Exec(ctx, "SET GLOBAL super_read_only = ON"); err != nil {
			return err
		}
		if err := r.db.setSemiSync(ctx, false); err != nil { // no commit waits on a read-only server
			return err
		}
		failpoint.Reach("mysql.follow.compared")
		r.files.noteIndex(f)
		if !isSetUp || r.host.MustLogInAnew(ctx, c.Session, f.replica["last_io_errno"]) {
			if err := r.changeSource(ctx, c, there, f, primary, promotions); err != nil {
				return err
			}
		} else if f.replica["replica_io_running"] != "Yes" { // the login has renewed the primary's pin
			if err := r.fixTLS(ctx, c, f); err != nil {
				return err
			}
		}
		if err := r.startReplica(ctx, c, f, standby); err != nil {
			return err
		}
		r.files.noteOrdered(promotions)
		return nil
	})
}

// stopIfErrant stops the receiver of a replica with errant transactions, which would otherwise
// connect by itself. One that acknowledges to the primary stays, because commits may be waiting for
// it.
func (c session) stopIfErrant(ctx context.Context, f facts, primary dbstate.Peer, refusal error) error {
	_, errant := errors.AsType[*database.Errant](refusal)
	connected := f.source() == primary.Address && f.replica["replica_io_running"] == "Yes"
	if !errant || f.replica == nil || connected && f.on("rpl_semi_sync_replica_enabled") {
		return refusal
	}
	return errors.Join(refusal, c.Exec(ctx, "STOP REPLICA IO_THREAD FOR CHANNEL ''"))
}

// follows reports whether replication from the primary is set up, and one of its threads runs.
// Otherwise it is set up from scratch, because a crash may have damaged the relay log.
func (f facts) follows(primary dbstate.Peer) bool {
	r := f.replica
	return f.source() == primary.Address && f.byOurAccount() && (r["replica_io_running"] != "No" || r["replica_sql_running"] != "No")
}

// checkCanFollow fails unless this server's data are an earlier state of the primary's, and the
// primary still has the logs since then. Harmless errant transactions are ignored.
func (r *replication) checkCanFollow(ctx context.Context, c, there session, f facts, promotions []string) error {
	source, err1 := there.Row(ctx, selectVariables("server_id server_uuid gtid_purged"))
	is, err2 := r.errant.compare(ctx, c, there, f)
	own, err3 := c.executed(ctx)
	var received string
	if f.replica["replica_io_running"] == "Yes" {
		received = f.replica["retrieved_gtid_set"]
	}
	purged, err4 := c.lacking(ctx, source["gtid_purged"], own, received)
	switch err := cmp.Or(err1, err2, err3, err4); {
	case err != nil:
		return err
	case source["server_id"] == f.set["server_id"]:
		return fmt.Errorf("the primary and this server have the same server_id, %s: give each its own with SET PERSIST", source["server_id"])
	case source["server_uuid"] == f.set["server_uuid"]:
		return errors.New("the primary and this server have the same server_uuid; rebuild this server: solevip db rebuild")
	case is.errant != "" && !is.harmless:
		return r.files.describeErrant(ctx, c, is.errant)
	}
	switch reused, err := r.findReused(ctx, c, f, promotions); {
	case err != nil:
		return err
	case reused != "":
		return r.files.describeErrant(ctx, c, reused)
	case purged != "":
		return dbstate.LogMissing(needsRebuild)
	}
	return nil
}

// errDelayed says that a relay log which predates a promotion must be fetched again, because the delay
// would hold up its comparison.
var errDelayed = errors.New("the relay log of a delayed replica can't be compared")

// applyDoubtful waits until the relay log is applied, if it may have errant transactions. The
// comparison only sees what is applied.
func (c session) applyDoubtful(ctx context.Context, f facts, theirs string, promotions []string) error {
	left, err1 := c.unapplied(ctx, f.replica)
	doubtful, err2 := c.lacking(ctx, left, theirs)
	if err := cmp.Or(err1, err2); err != nil || left == "" {
		return err
	}
	for _, promoted := range promotions {
		lacks, err1 := c.lacking(ctx, promoted, f.replica["executed_gtid_set"])
		later, err2 := c.reusable(ctx, f, left, promoted)
		if err := cmp.Or(err1, err2); err != nil {
			return err
		}
		if lacks != "" {
			doubtful += later
		}
	}
	if doubtful == "" {
		return nil
	}
	if mysqldelay.Parse(f.replica) > 0 && len(promotions) > 0 {
		return errDelayed
	}
	if err := c.Exec(ctx, "START REPLICA SQL_THREAD FOR CHANNEL ''"); err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		status, _, err1 := c.replica(ctx)
		missing, err2 := c.lacking(ctx, left, status["executed_gtid_set"])
		switch err := cmp.Or(err1, err2); {
		case err != nil || missing == "":
			return true, err
		case status["replica_sql_running"] != "Yes":
			return true, fmt.Errorf("the replica can't apply its relay log: %w", c.applierError(ctx, status))
		}
		return false, fmt.Errorf("the replica hasn't applied %s yet", missing)
	})
}

// changeSource replaces the replica's settings and its relay log. It leaves replication stopped.
func (r *replication) changeSource(
	ctx context.Context, c, there session, f facts, primary dbstate.Peer, promotions []string,
) error {
	cipher, err1 := there.Row(ctx, "SHOW SESSION STATUS LIKE 'Ssl_cipher'")
	filters, err2 := c.filters(ctx)
	f.filters = filters
	if err := cmp.Or(err1, err2, f.checkAppliesAll()); err != nil {
		return err
	}
	if f.replica != nil {
		if err := r.applyBeforeDiscard(ctx, c, there, f, primary); err != nil {
			return err
		}
		if err := c.stopReplica(ctx); err != nil {
			return err
		}
		if err := r.checkCanFollow(ctx, c, there, f, promotions); err != nil { // it may have applied more meanwhile
			return err
		}
	}
	tls := 0
	if cipher["value"] != "" {
		tls = 1
	}
	r.host.RecordDelay(f.state()) // the reset forgets it
	delay := r.host.Delay.Wanted(f.replica, f.copy)
	if err := c.Exec(ctx, "RESET REPLICA ALL FOR CHANNEL ''"); err != nil {
		return err
	}
	failpoint.Reach("mysql.follow.source-removed")
	change := fmt.Sprintf(`CHANGE REPLICATION SOURCE TO SOURCE_HOST = %s, SOURCE_PORT = %d, SOURCE_SSL = %d,
		GET_SOURCE_PUBLIC_KEY = 1, SOURCE_AUTO_POSITION = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 31536000, SOURCE_HEARTBEAT_PERIOD = 0.25`,
		mysqlbase.Quote(primary.Address.Addr().String()), primary.Address.Port(), tls)
	change += fmt.Sprintf(", SOURCE_DELAY = %d", delay)
	return r.host.ChangeSource(ctx, c.Session, primary, change, "SOURCE", there.Login, false, " FOR CHANNEL ''")
}

// startReplica starts what is stopped, and waits for the connection. The receiver says whether it
// acknowledges when it connects, so it is restarted when that changes.
func (r *replication) startReplica(ctx context.Context, c session, f facts, standby bool) error {
	if err := c.setAcknowledging(ctx, f, standby); err != nil {
		return err
	}
	failpoint.Reach("mysql.follow.source-set")
	if err := c.Exec(ctx, "START REPLICA FOR CHANNEL ''"); err != nil {
		return err
	}
	failpoint.Reach("mysql.follow.replicating")
	began := time.Now()
	return mysqlbase.Until(ctx, func() (bool, error) {
		status, _, err := c.replica(ctx)
		switch {
		case err != nil || status["replica_io_running"] == "Yes" && status["source_log_file"] != "":
			return true, err
		case status["last_io_errno"] == errSourceLog:
			return true, fmt.Errorf("%s (the server reports: %s)", needsRebuild, status["last_io_error"])
		case status["replica_io_running"] == "Connecting":
			const receiver = " REPLICA IO_THREAD FOR CHANNEL ''"
			if err := r.host.SqueezeReceiverIn(ctx, c.Session, status, "STOP"+receiver, "START"+receiver); err != nil {
				return true, err
			}
		}
		return status["replica_io_running"] == "No" || mysqlbase.StaysLocked(status["last_io_errno"], began), fmt.Errorf("the replica isn't connected to the primary: %s", status["last_io_error"])
	})
}

// setAcknowledging leaves the receiver stopped if it changes the setting, and updates f.
func (c session) setAcknowledging(ctx context.Context, f facts, on bool) error {
	if f.on("rpl_semi_sync_replica_enabled") == on {
		return nil
	}
	f.set["rpl_semi_sync_replica_enabled"] = map[bool]string{false: "0", true: "1"}[on]
	return c.Do(ctx, "STOP REPLICA IO_THREAD FOR CHANNEL ''", "SET GLOBAL rpl_semi_sync_replica_enabled = "+mysqlbase.OnOff(on))
}

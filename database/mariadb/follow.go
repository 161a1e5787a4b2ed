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
)

// fatalIOErrors are the receiver's errors that no retry resolves.
var fatalIOErrors = map[string]string{
	"1593": "replication from the primary failed with a fatal error",
	"1045": "the primary refuses the login of the replication account",
}

// errReplicaFiles is the answer of a server that can't read its relay log, or where it stood in it.
const errReplicaFiles = 1201

// flushEngine makes InnoDB's commits durable, so that crash recovery doesn't truncate them.
const flushEngine = "FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS"

// errOwnPending says that replication must be set up again, beginning with a refetch.
var errOwnPending = errors.New("the primary has transactions of this server that it lacks")

// Follow restarts the server only if that is the way to commits that the primary has lost.
func (re *replication) Follow(ctx context.Context, primary dbstate.Peer, standby bool) error {
	if err := re.followInPlace(ctx, primary, standby); !errors.Is(err, errRelayLogNeeded) {
		return err
	}
	replayer := re.role.replayer
	if err := replayer.restartWithoutPosition(ctx); err != nil {
		return err
	}
	if err := re.db.withSession(ctx, func(c *session) error { return replayer.replay(ctx, c) }); err != nil {
		return err
	}
	return re.followInPlace(ctx, primary, standby)
}

// followInPlace resets a replica whose files were torn by a power cut. By then
// [replayer.beforeDiscard] has found that its relay log isn't needed.
func (re *replication) followInPlace(ctx context.Context, primary dbstate.Peer, standby bool) error {
	return re.db.withSession(ctx, func(c *session) error {
		if err := re.followAsIs(ctx, c, primary, standby); !mysqlbase.Is(err, errReplicaFiles) {
			return c.stopIfErrant(ctx, primary, standby, re.explainRefusal(ctx, c, primary, err))
		}
		if err := c.Exec(ctx, "RESET SLAVE ALL"); err != nil {
			return err
		}
		return re.followAsIs(ctx, c, primary, standby)
	})
}

// stopIfErrant stops the receiver of a replica with errant transactions, which would otherwise
// connect by itself. One that acknowledges to the primary stays, because commits may be waiting for
// it.
func (c *session) stopIfErrant(ctx context.Context, primary dbstate.Peer, standby bool, refusal error) error {
	if _, errant := errors.AsType[*database.Errant](refusal); !errant {
		return refusal
	}
	f, err := c.facts(ctx)
	connected := f.replica.source() == primary.Address && f.replica["slave_io_running"] == "Yes"
	if err == nil && f.replica.receives() && !(connected && standby && f.set["rpl_semi_sync_slave_enabled"] == "ON") {
		err = c.stopReceiver(ctx, f)
	}
	if err != nil {
		return errors.Join(refusal, err)
	}
	return refusal
}

// followAsIs keeps the replica's configuration as far as it is correct.
func (re *replication) followAsIs(ctx context.Context, c *session, primary dbstate.Peer, standby bool) error {
	if err := re.data.finishSeeding(ctx, c); err != nil {
		return err
	}
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	if f.set["read_only"] == "OFF" || f.set["event_scheduler"] == "ON" {
		if err := re.role.Demote(ctx, false); err != nil {
			return err
		}
	}
	c.prepareReplica(ctx, f)
	if r := re.data.runningRefetch(f); r != nil {
		if f.follows(primary) && f.replica.applies() {
			err = re.finishRefetch(ctx, c, *r)
		} else {
			err = re.data.endRefetch(ctx, c, *r)
		}
		if err != nil {
			return err
		}
		return re.followAsIs(ctx, c, primary, standby)
	}
	otherTLS, err := re.needsOtherTLS(ctx, c, f, primary)
	if err != nil {
		return err
	}
	errno := f.replica["last_io_errno"]
	// The primary may have got a certificate since this replica was set up.
	tooStrict := errno == mysqlbase.ErrnoTLS && f.replica["master_ssl_verify_server_cert"] == "Yes" &&
		!re.host.Verifies(primary)
	delay := re.host.Delay.Wanted(f.replica, re.data.copyID())
	isSetUp := f.follows(primary) && !re.host.Delay.IsLost(f.replica, re.data.copyID())
	if isSetUp && !tooStrict && !otherTLS && !re.host.MustLogInAnew(ctx, c.Session, errno) {
		if err := re.resume(ctx, c, f, primary, standby); !errors.Is(err, errOwnPending) {
			return err
		}
	}
	if err := f.refuseFilters(); err != nil && !f.stoppedAt(primary) {
		return err
	}
	if err := errors.Join(re.unlockAccounts(ctx, true), re.host.LetIn(ctx, c.Session, true)); err != nil {
		return err
	}
	moves := re.host.Expected().MayBeDeposed(f.replica.source(), primary)
	// The primary may refuse the login until this server has stopped acknowledging.
	if err := c.setAcknowledging(ctx, f, standby && !moves && f.set["rpl_semi_sync_slave_enabled"] == "ON"); err != nil {
		return err
	}
	there, err := re.db.logIn(ctx, c, primary)
	if err != nil {
		return err
	}
	defer there.Close()
	source, err := there.Row(ctx, "SELECT @@global.server_id AS id, @@have_ssl AS tls, @@ssl_cert AS cert")
	if err != nil {
		return err
	}
	if source["id"] == f.set["server_id"] {
		return fmt.Errorf("%s and this server have the same server_id, %s: give each its own", primary.Node, source["id"])
	}
	if err := re.role.replayer.beforeDiscard(ctx, c, there, primary, source["id"]); err != nil {
		return err
	}
	if moves { // nothing of the previous primary may be applied after the comparison
		if err := cmp.Or(c.stopReceiver(ctx, f), c.Exec(ctx, "STOP SLAVE")); err != nil {
			return err
		}
	}
	from, passes, err := re.startPosition(ctx, c, there, f, primary)
	if err != nil {
		return err
	}
	if err := re.checkReuse(ctx, c, primary); err != nil {
		return err
	}
	failpoint.Reach("mariadb.follow.compared")
	if err := c.beginAt(ctx, from, passes); err != nil {
		return err
	}
	failpoint.Reach("mariadb.follow.position-set")
	// Since 11.4 a replica verifies by default. Until the primary has a certificate file, the password
	// proves its ephemeral one.
	tls := sourceTLS{offered: source["tls"] == "YES"}
	tls.provable = tls.offered && source["cert"] == "" && f.replica["master_ssl_ca_file"] == "" &&
		!(tooStrict && f.replica.source() == primary.Address)
	fetch := func() error { return c.startReplica(ctx, primary, there.Login, false, tls, 0) }
	if err := re.refetch(ctx, c, there, primary, fetch); err != nil {
		return err
	}
	// Once a source is stored, no crash may truncate a transaction of this server.
	if err := c.Exec(ctx, flushEngine); err != nil {
		return err
	}
	if err := c.startReplica(ctx, primary, there.Login, standby, tls, delay); err != nil {
		return err
	}
	failpoint.Reach("mariadb.follow.replicating")
	if err := errors.Join(re.data.forgetCrash(), re.data.removeNote(refetchNote)); err != nil || !passes {
		return err
	}
	if f, err = c.nextApplied(ctx, from.String()); err != nil || !re.sqlThread.mayStepOver(f) {
		return err
	}
	return re.sqlThread.stepOver(ctx, c, f)
}

// follows reports whether the settings are right already, and a thread runs. Starting the first
// thread discards the relay log, so that waits until the primary has answered.
func (f facts) follows(primary dbstate.Peer) bool {
	r := f.replica
	return (r.receives() || r.applies()) && r.source() == primary.Address && r["using_gtid"] == "Slave_Pos" &&
		f.set["rpl_semi_sync_master_enabled"] == "OFF"
}

// stoppedAt reports whether a replica of the primary has both threads stopped, as after a restart.
func (f facts) stoppedAt(primary dbstate.Peer) bool {
	r := f.replica
	return !r.receives() && !r.applies() && r.source() == primary.Address && r["using_gtid"] == "Slave_Pos"
}

// startPosition is [replication.compare], except that a replica which was only stopped may keep what
// a running one may: its filters, and its writes in domains that the primary doesn't use.
func (re *replication) startPosition(
	ctx context.Context, c, there *session, before facts, primary dbstate.Peer,
) (from position, passes bool, err error) {
	if !before.stoppedAt(primary) {
		return re.compare(ctx, c, there)
	}
	pending, err1 := c.ownPending(ctx, there)
	logged, err2 := c.gtids(ctx, "@@global.gtid_binlog_pos")
	applied, err3 := c.gtids(ctx, "@@global.gtid_slave_pos")
	theirs, err4 := there.gtids(ctx, "@@global.gtid_binlog_state")
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, false, err
	}
	if len(pending) > 0 {
		if err := before.refuseFilters(); err != nil {
			return nil, false, err
		}
		return re.compare(ctx, c, there)
	}
	local := slices.DeleteFunc(logged, func(g gtid) bool { return applied.reaches(position{g}) })
	mayConflict := func(g gtid) bool {
		return fmt.Sprint(g.server) != before.set["server_id"] ||
			slices.ContainsFunc(theirs, func(o gtid) bool { return o.domain == g.domain })
	}
	if len(local) == 0 || slices.ContainsFunc(local, mayConflict) || len(applied.beyond(theirs)) > 0 {
		return re.compare(ctx, c, there)
	}
	return applied, false, nil
}

// resume starts the stopped threads, and reconnects the receiver if it must start or stop
// acknowledging. The applier keeps running meanwhile, which preserves the relay log.
func (re *replication) resume(ctx context.Context, c *session, f facts, primary dbstate.Peer, standby bool) error {
	if f.replica["slave_sql_running"] != "Yes" {
		if err := re.sqlThread.start(ctx, c, f); err != nil {
			return err
		}
	}
	connected := f.replica["slave_io_running"] == "Yes"
	if connected && f.set["rpl_semi_sync_slave_enabled"] == mysqlbase.OnOff(standby) {
		return re.compareRunning(ctx, c, primary)
	}
	if err := c.setAcknowledging(ctx, f, standby); err != nil {
		return err
	}
	failpoint.Reach("mariadb.follow.acknowledging-set")
	if c.wouldDropOwn(ctx, f, primary) {
		return errOwnPending
	}
	brief, cancel := mysqlbase.Soon(ctx, stateTime)
	defer cancel()
	uncompared := re.db.withSession(brief, func(c *session) error { return re.compareRunning(brief, c, primary) })
	if _, errant := errors.AsType[*database.Errant](uncompared); errant {
		return uncompared
	}
	if err := c.Exec(ctx, "START SLAVE IO_THREAD"); err != nil {
		return err
	}
	// The source has accepted the position of a connected receiver before.
	if err := c.receives(ctx, connected); err != nil || uncompared == nil {
		return err
	}
	return re.compareRunning(ctx, c, primary)
}

// compareRunning finds the errant transactions that don't make the primary refuse a replica's
// position. The replica may keep its own writes in domains that the primary doesn't use.
func (re *replication) compareRunning(ctx context.Context, c *session, primary dbstate.Peer) error {
	if err := re.checkReuse(ctx, c, primary); err != nil {
		return err
	}
	own, err1 := c.Row(ctx, "SELECT @@global.server_id AS id, @@global.gtid_binlog_state AS state")
	logged, err2 := parsePosition(own["state"])
	passed := re.sqlThread.passed(nil)
	isOwn := func(g gtid) bool { return fmt.Sprint(g.server) == own["id"] && !passed.has(g) }
	if err := cmp.Or(err1, err2); err != nil || !slices.ContainsFunc(logged, isOwn) {
		return err
	}
	theirs, err := re.primaryState(ctx, c, primary)
	isErrant := func(g gtid) bool {
		shared := slices.ContainsFunc(theirs, func(o gtid) bool { return o.domain == g.domain })
		return shared && isOwn(g) && !theirs.has(g)
	}
	errant := slices.DeleteFunc(logged, func(g gtid) bool { return !isErrant(g) })
	if err != nil || len(errant) == 0 {
		return err
	}
	if _, err := c.harmlessTail(ctx, errant, isErrant); errors.Is(err, errHarmful) {
		return re.describeErrant(ctx, c, errant, theirs)
	} else if err != nil {
		return err
	}
	return re.sqlThread.notePassed(errant)
}

// primaryState reads the last transaction of each domain and server in the primary's log.
func (re *replication) primaryState(ctx context.Context, c *session, primary dbstate.Peer) (position, error) {
	there, err := re.db.logIn(ctx, c, primary)
	if err != nil {
		return nil, err
	}
	defer there.Close()
	return there.gtids(ctx, "@@global.gtid_binlog_state")
}

// setAcknowledging leaves the receiver stopped if it changes the setting.
func (c *session) setAcknowledging(ctx context.Context, f facts, on bool) error {
	if f.set["rpl_semi_sync_slave_enabled"] == mysqlbase.OnOff(on) {
		return nil
	}
	return c.Do(ctx, "SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1", "STOP SLAVE IO_THREAD", "SET GLOBAL rpl_semi_sync_slave_enabled = "+mysqlbase.OnOff(on))
}

// compare fails with an [*database.Errant] if this server has errant transactions. It returns where
// the log ends. If all errant transactions are harmless, that leaves them out, and passes is true.
func (re *replication) compare(ctx context.Context, c, there *session) (from position, passes bool, err error) {
	own, err := c.Row(ctx, "SELECT @@global.gtid_binlog_state AS state, @@global.gtid_binlog_pos AS last, @@global.gtid_slave_pos AS applied")
	if err != nil {
		return nil, false, err
	}
	theirs, err1 := there.gtids(ctx, "@@global.gtid_binlog_state") // read last, because a running replica advances
	logged, err2 := parsePosition(own["state"])
	last, err3 := parsePosition(own["last"])
	applied, err4 := parsePosition(own["applied"])
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, false, err
	}
	theirs, kept, err := re.withoutReused(ctx, c, theirs, logged, applied)
	if err != nil {
		return nil, false, err
	}
	passed := re.sqlThread.passed(last)
	logged = slices.DeleteFunc(logged, func(g gtid) bool { return slices.Contains(passed, g) })
	// What was applied is in the log as well, except on a newly seeded server, whose log is empty.
	all := slices.Concat(logged, applied, kept)
	errant := all.beyond(theirs).unique()
	if len(errant) == 0 {
		return last, false, nil
	}
	isErrant := func(g gtid) bool { return !theirs.has(g) && !passed.has(g) }
	end, err := c.harmlessTail(ctx, errant, isErrant)
	if from = slices.DeleteFunc(append(all, end...), func(g gtid) bool { return !theirs.has(g) }).last(); err != nil || len(from) == 0 {
		return nil, false, re.describeErrant(ctx, c, errant, theirs)
	}
	return from, true, re.sqlThread.notePassed(errant)
}

// beginAt stops the replica, and sets its start position. It doesn't read the log's end again,
// because a local transaction may have reused a GTID since the comparison.
func (c *session) beginAt(ctx context.Context, from position, passes bool) error {
	// No commit waits any more: the server is read-only, and its sessions have ended.
	if err := c.Do(ctx, "SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1", "STOP SLAVE", "SET GLOBAL rpl_semi_sync_master_enabled = OFF"); err != nil {
		return err
	}
	set := func(at position) error {
		return c.Exec(ctx, "SET GLOBAL gtid_slave_pos = "+mysqlbase.Quote(at.String()))
	}
	if passes {
		return c.withoutStrictMode(ctx, func() error { return set(from) })
	}
	applied, err := c.gtids(ctx, "@@global.gtid_slave_pos")
	if from = slices.Concat(from, applied).last(); err != nil || slices.Equal(from, applied.last()) {
		return err
	}
	return set(from)
}

// sourceTLS says whether a primary offers TLS, and whether a replica can verify that without a CA.
type sourceTLS struct{ offered, provable bool }

// startReplica configures and starts a stopped replica. Its receiver announces whether it
// acknowledges when it connects, so that is set first.
func (c *session) startReplica(
	ctx context.Context, primary dbstate.Peer, l mysqlbase.Login, standby bool, tls sourceTLS, delay int,
) error {
	before, err := c.replica(ctx)
	if err != nil {
		return err
	}
	change := fmt.Sprintf(`CHANGE MASTER TO MASTER_HOST = %s, MASTER_PORT = %d, MASTER_USE_GTID = slave_pos,
		MASTER_CONNECT_RETRY = 1, MASTER_HEARTBEAT_PERIOD = 0.25, MASTER_SSL = %s`,
		mysqlbase.Quote(primary.Address.Addr().String()), primary.Address.Port(), strconv.Itoa(map[bool]int{true: 1}[tls.offered]))
	change += fmt.Sprintf(", MASTER_DELAY = %d", delay)
	if err := c.db.host.ChangeSource(ctx, c.Session, primary, change, "MASTER", l, tls.provable, ""); err != nil {
		return err
	}
	failpoint.Reach("mariadb.follow.source-set")
	acknowledge := "SET GLOBAL rpl_semi_sync_slave_enabled = " + mysqlbase.OnOff(standby)
	if err := c.Do(ctx, "SET GLOBAL slave_net_timeout = 10", acknowledge); err != nil {
		return err
	}
	if err := c.startApplier(ctx, "START SLAVE"); err != nil {
		return err
	}
	return c.receives(ctx, before == nil)
}

// receives waits until something new arrives from the source, which may still refuse the position
// of a connected receiver. A new replica needn't wait for a heartbeat, because the source names a
// file only after it has accepted the position.
func (c *session) receives(ctx context.Context, fileSuffices bool) error {
	before, began := "", time.Now()
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, err1 := c.replica(ctx)
		heartbeats, err2 := c.Row(ctx, "SELECT variable_value AS n FROM information_schema.global_status WHERE variable_name = 'Slave_received_heartbeats'")
		if err := cmp.Or(err1, err2); err != nil {
			return true, err
		}
		text := r["last_io_error"]
		if r["last_io_errno"] == errSourceLog {
			return true, positionRefused{text}
		}
		if why, known := fatalIOErrors[r["last_io_errno"]]; known {
			return true, fmt.Errorf("%s (the server reports: %s)", why, text)
		}
		if r["slave_io_running"] == "Connecting" && r["slave_sql_running"] == "Yes" {
			if err := c.db.host.SqueezeReceiverIn(ctx, c.Session, r, "STOP SLAVE IO_THREAD", "START SLAVE IO_THREAD"); err != nil {
				return true, err
			}
		}
		if r["slave_io_running"] != "Yes" {
			return !r.receives() && text != "" || mysqlbase.StaysLocked(r["last_io_errno"], began), fmt.Errorf("the replica isn't connected to the primary: %s", text)
		}
		now := heartbeats["n"] + " " + r["gtid_io_pos"]
		before = cmp.Or(before, now)
		return now != before || fileSuffices && r["master_log_file"] != "", nil
	})
}

package mariadb

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
)

// replicaSet is what a primary knows about its replicas: which are expected, which acknowledge, and
// which are locked out. Its methods only read from servers.
type replicaSet struct {
	lockoutsLoaded atomic.Bool // until then, an earlier process may have left some

	db   *connections
	turn mysqlbase.Mutex // held during an identification, an eviction or an unlocking of accounts

	mu         sync.Mutex
	standby    *dbstate.Peer    // the one that enableSync proved, or that the ledger named last
	identified identification   // changed only by the holder of the turn
	logins     map[string]login // with which each member was last seen to acknowledge
	lockouts   []lockout
}

func (rs *replicaSet) current() identification {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.identified
}

func (rs *replicaSet) store(id identification) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.identified = id
}

func (rs *replicaSet) setStandby(standby *dbstate.Peer) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.standby = standby
}

// lockedOut returns the lockouts that may keep a member out, or all of them.
func (rs *replicaSet) lockedOut(all bool) []lockout {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(rs.lockouts), func(l lockout) bool { return !all && !l.shared })
}

func (rs *replicaSet) expect(e dbstate.Expected) {
	if rs.db.host.Expect(e); e.Standby != (dbstate.Peer{}) {
		rs.setStandby(&e.Standby)
	}
}

// members returns the servers that may acknowledge.
func (rs *replicaSet) members() []dbstate.Peer {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	out := slices.Clone(rs.db.host.Expected().Members)
	if rs.standby != nil && !slices.Contains(out, *rs.standby) {
		out = append(out, *rs.standby)
	}
	return out
}

func (rs *replicaSet) hostOf(member dbstate.Peer) string {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.logins[member.Node].host
}

// intrudes reports whether the ledger names another standby, and this member can be shut out.
func (rs *replicaSet) intrudes(a acknowledger) bool {
	e := rs.db.host.Expected()
	return len(e.MayAcknowledge) > 0 && e.Standby.Node != "" && a.Peer != e.Standby && !a.assumed && a.readers[0].host != rs.hostOf(e.Standby)
}

// awaitedStandby returns the member for which commits wait.
func (rs *replicaSet) awaitedStandby(f facts) (dbstate.Peer, bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	switch named, answer := rs.db.host.Expected().Standby, rs.identified.verified(f); {
	case named != (dbstate.Peer{}):
		return named, true
	case len(answer) == 1:
		return answer[0].Peer, true
	case rs.standby != nil:
		return *rs.standby, true
	}
	return dbstate.Peer{}, false
}

// loadLockouts reads the lockouts that are in force. An administrator may have undone some, and
// [mysqlbase.Host.ShutOut] may have taken some over.
func (rs *replicaSet) loadLockouts(ctx context.Context, c *session) error {
	rows, err := c.Rows(ctx, `SELECT b.user, b.host, made, shared FROM solevip.barred b JOIN mysql.global_priv p
		ON BINARY p.user = BINARY b.user AND BINARY p.host = BINARY LOWER(b.host) WHERE JSON_VALUE(priv, '$.account_locked') IN ('1', 'true')
		AND COALESCE(JSON_VALUE(priv, '$.max_updates'), 0) < ? ORDER BY 1, 2`, mysqlbase.LeastTag)
	if err != nil && !mysqlbase.Missing(err) {
		return err
	}
	var lockouts []lockout
	for _, r := range rows {
		lockouts = append(lockouts, lockout{login{r["user"], r["host"]}, r["made"] == "1", r["shared"] == "1"})
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.lockouts = lockouts
	rs.lockoutsLoaded.Store(true)
	return nil
}

// answering is [dbstate.State.Answering]. No member counts while a commit is stuck: the connection
// of a replica whose machine lost power remains for minutes. A nominee is not to blame for that.
func (rs *replicaSet) answering(f facts) []netip.Addr {
	var out []netip.Addr
	if len(rs.members()) == 0 { // no member can be asked
		for _, r := range f.readers() {
			at, _ := netip.ParseAddr(r.host)
			out = append(out, at.Unmap())
		}
		return out[:min(f.clients(), len(out))]
	}
	id := rs.current().in(f.process)
	present := id.present(f)
	if f.hasAckClient() && (!f.stuck() || rs.db.host.Replacing()) {
		for _, a := range slices.DeleteFunc(slices.Clone(present), rs.intrudes) {
			out = append(out, a.Address.Addr().Unmap())
		}
	}
	if f.clients() > len(present) {
		out = append(out, id.eviction.failed...)
	}
	return out
}

// describe adds the replicas that acknowledge, and the problems with foreign ones.
func (rs *replicaSet) describe(out *dbstate.State, f facts) {
	out.Answering = rs.answering(f)
	if n := len(out.Answering); n > 1 && (!rs.db.host.Replacing() || len(rs.current().eviction.failed) > 0) {
		out.Problems = append(out.Problems, dbstate.Problem{
			Code:   problem.ForeignReplica,
			Text:   fmt.Sprintf("%d semi-sync replicas acknowledge commits, so the synchronous standby may not have the latest commit", n),
			Remedy: "on all replicas but the synchronous standby: SET GLOBAL rpl_semi_sync_slave_enabled = OFF; STOP SLAVE IO_THREAD; START SLAVE IO_THREAD",
			Breaks: true,
		})
	}
	for _, b := range rs.lockedOut(true) {
		out.Problems = append(out.Problems, b.problem())
	}
}

// acks reports the facts for package syncset. KILL interrupts the wait of a commit and of its whole
// group, and so does switching semi-sync off for a moment. The server counts these separately.
func (rs *replicaSet) acks(f facts) *dbstate.Acks {
	id, members := rs.current().in(f.process), len(rs.members())
	out := &dbstate.Acks{
		Process:      fmt.Sprint(f.process),
		Unidentified: members > 0 && !id.explains(f),
		Evicted:      id.evicted,
		Interrupted:  uint64(f.count("rpl_semi_sync_master_no_tx")) + uint64(f.count("rpl_semi_sync_master_no_times"))<<32,
		Received:     uint64(f.count("rpl_semi_sync_master_get_ack")),
		Stuck:        f.stuck(),
	}
	// The count alone is enough: the replica may be gone before it is identified.
	if out.Unidentified && (f.clients() > members || id.foreign && f.clients() > len(id.present(f))) || slices.ContainsFunc(id.present(f), rs.intrudes) {
		out.Foreign = "another replica"
	}
	return out
}

// reconnectTime is how long an evicted replica may take to come back. The check that follows an
// eviction at once doesn't show that the replica stays out.
const reconnectTime = 200 * time.Millisecond

// forgetForeign notes that only members acknowledge, unless the turn is taken.
func (rs *replicaSet) forgetForeign() {
	select {
	case rs.turn <- struct{}{}:
		defer func() { <-rs.turn }()
	default:
		return
	}
	id := rs.current()
	if id.foreign || time.Since(id.eviction.ended) > reconnectTime {
		id.eviction = eviction{}
	}
	id.setForeign(false)
	rs.store(id)
}

package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// identity distinguishes replicas. The server allows one connection for each UUID. A clone of a
// replica may have the same UUID, but connects from another host.
type identity struct {
	uuid string // as the replica says; "" for a program that names none
	host string // as the server names it
}

// acknowledger is a replication connection whose acknowledgement completes commits.
type acknowledger struct {
	identity
	session string
	at      netip.Addr // invalid where the server has forgotten the address of the host's name
}

// acknowledgers finds them by the variables that replicas set in their sessions. The server's own
// count is too high after a network failure, because a replaced connection stays for a while.
func (c session) acknowledgers(ctx context.Context) (out []acknowledger, err error) {
	rows, err := c.Rows(ctx, `SELECT processlist_id AS id, processlist_host AS host, said.uuid,
			COALESCE((SELECT IF(COUNT(*) = 1, MAX(ip), NULL) FROM performance_schema.host_cache WHERE host = processlist_host), processlist_host) AS ip
		FROM performance_schema.threads JOIN (
			SELECT thread_id, MAX(IF(variable_name IN ('replica_uuid', 'slave_uuid'), variable_value, NULL)) AS uuid
			FROM performance_schema.user_variables_by_thread GROUP BY thread_id
			HAVING MAX(variable_name IN ('rpl_semi_sync_replica', 'rpl_semi_sync_slave') AND variable_value <> '0') AND NOT MAX(variable_name = ?)
		) said USING (thread_id)
		WHERE processlist_command LIKE 'Binlog Dump%' ORDER BY processlist_id DESC`, ownDump)
	for _, r := range rows {
		a := acknowledger{identity: identity{r["uuid"], r["host"]}, session: r["id"]}
		if a.at, _ = netip.ParseAddr(r["ip"]); a.host == "localhost" {
			a.at = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		}
		if a.uuid == "" || !slices.ContainsFunc(out, func(newer acknowledger) bool { return newer.uuid == a.uuid }) {
			out = append(out, a)
		}
	}
	return out, err
}

func (a acknowledger) String() string {
	if a.uuid == "" {
		return "session " + a.session + " from " + strconv.Quote(a.host)
	}
	return "the replica at " + a.host
}

// replicas knows which members may acknowledge commits, and how each appears to this server.
type replicas struct {
	db connections

	mu        sync.Mutex
	known     map[dbstate.Peer]identity // as each member's server reported at its configured address
	evicted   acknowledger              // the latest
	evictedAt time.Time
	mark      uint64 // see [dbstate.Acks.Evicted]
	markedIn  local.Process

	// Heartbeats and [probe.Progress] must judge an acknowledgement between two checks.
	bypassedAt  time.Time // the last sign that a commit could end without the standby
	confirmedAt time.Time // the standby has all that was committed before
}

func (r *replicas) expect(e dbstate.Expected) {
	r.db.host.Expect(e)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(e.MayAcknowledge) > 0 { // the others may be rebuilt before they are nominated
		maps.DeleteFunc(r.known, func(m dbstate.Peer, _ identity) bool { return m != e.Standby && !slices.Contains(e.MayAcknowledge, m) })
	}
}

func (r *replicas) learn(member dbstate.Peer, is identity) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known == nil {
		r.known = map[dbstate.Peer]identity{}
	}
	r.known[member] = is
	if r.evicted.identity == is { // it was not foreign, only slow to answer
		r.evictedAt = time.Time{}
	}
}

func (r *replicas) identityOf(member dbstate.Peer) identity {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.known[member]
}

// hostOf returns the host from which a member last acknowledged, or "".
func (r *replicas) hostOf(member dbstate.Peer) string { return r.identityOf(member).host }

// entitled returns the members that may acknowledge: the standby, or all while the ledger names
// none. It is empty until [Server.Expect] is called.
func (r *replicas) entitled() []dbstate.Peer {
	if standby := r.db.host.Expected().Standby; standby != (dbstate.Peer{}) {
		return []dbstate.Peer{standby}
	}
	return r.db.host.Expected().Members
}

func (r *replicas) member(at netip.AddrPort) (dbstate.Peer, bool) {
	for _, m := range r.db.host.Expected().Members {
		if m.Address == at {
			return m, true
		}
	}
	return dbstate.Peer{}, false
}

// ackSources are the replicas that acknowledge commits.
type ackSources struct {
	answering  []netip.Addr   // see [dbstate.State.Answering]
	foreign    []acknowledger // these must not acknowledge
	replacing  bool           // several members may acknowledge
	unverified bool           // one of them was not identified by a member's own server
}

// classify separates the members' connections from foreign replicas. Until a member is identified,
// the only replica from its address counts as that member. Without members no replica is foreign.
func (r *replicas) classify(acks []acknowledger, members []dbstate.Peer) (out ackSources) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range acks {
		checked := slices.IndexFunc(members, func(m dbstate.Peer) bool { return a.uuid != "" && r.known[m] == a.identity })
		likely := slices.IndexFunc(members, func(m dbstate.Peer) bool { return r.known[m] == identity{} && m.Address.Addr() == a.at.Unmap() })
		shares := slices.ContainsFunc(acks, func(other acknowledger) bool { return other != a && other.at == a.at })
		switch {
		case len(members) == 0:
			out.answering = append(out.answering, a.at)
		case checked >= 0:
			out.answering = append(out.answering, members[checked].Address.Addr())
		case likely >= 0 && !shares && a.uuid != "":
			out.answering, out.unverified = append(out.answering, members[likely].Address.Addr()), true
		default:
			out.foreign, out.unverified = append(out.foreign, a), true
		}
	}
	return out
}

// sole returns the only replica that acknowledges, if that is an identified and entitled member.
func (r *replicas) sole(acks []acknowledger) (dbstate.Peer, bool) {
	entitled := r.entitled()
	r.mu.Lock()
	defer r.mu.Unlock()
	for member, is := range r.known {
		if len(acks) == 1 && acks[0].identity == is && (len(entitled) == 0 || slices.Contains(entitled, member)) {
			return member, true
		}
	}
	return dbstate.Peer{}, false
}

// list reads and classifies the connections that acknowledge now.
func (r *replicas) list(ctx context.Context, c session) (ackSources, error) {
	acks, err := c.acknowledgers(ctx)
	who := r.classify(acks, r.entitled())
	who.replacing = r.db.host.Replacing()
	return who, err
}

// queryTime is how long a member's server has to confirm that it has received everything.
const queryTime = time.Second

var (
	errNotReceiving     = errors.New("the replica isn't replicating from the primary")
	errNotAcknowledging = errors.New("the replica doesn't acknowledge commits: semi-synchronous replication is off there")
)

// query identifies a member's server at its configured address. It succeeds once that server
// acknowledges, and has received all that is logged here.
func (r *replicas) query(ctx context.Context, c session, member dbstate.Peer) error {
	ctx, cancel := mysqlbase.Soon(ctx, queryTime)
	defer cancel()
	there, err := r.db.remote(ctx, c, member)
	if err != nil {
		return err
	}
	defer there.Close()
	if err := r.identify(ctx, c, there, member); err != nil {
		return err
	}
	return c.awaitReceived(ctx, there)
}

// queryAll queries the entitled members concurrently. It succeeds if one has received everything.
func (r *replicas) queryAll(ctx context.Context) error {
	members := r.entitled()
	failures := make([]error, len(members))
	var queries sync.WaitGroup
	for i, member := range members {
		queries.Go(func() {
			failures[i] = r.db.with(ctx, func(c session, _ facts) error { return r.query(ctx, c, member) })
		})
	}
	if queries.Wait(); slices.Contains(failures, nil) {
		return nil
	}
	return errors.Join(failures...)
}

// identify finds the connection by which a member's server receives and acknowledges.
func (r *replicas) identify(ctx context.Context, c, there session, member dbstate.Peer) error {
	// Read the list first. If a clone had displaced the member by then, the member has stopped.
	acks, err1 := c.acknowledgers(ctx)
	own, err2 := c.value(ctx, "@@server_uuid")
	uuid, err3 := there.value(ctx, "@@server_uuid")
	counts, err4 := there.counts(ctx)
	status, _, err5 := there.replica(ctx)
	i := slices.IndexFunc(acks, func(a acknowledger) bool { return a.uuid == uuid })
	switch err := cmp.Or(err1, err2, err3, err4, err5); {
	case err != nil:
		return err
	case status["replica_io_running"] != "Yes" || status["source_uuid"] != own:
		return fmt.Errorf("%w: %s", errNotReceiving, cmp.Or(status["last_io_error"], "not connected"))
	case counts["rpl_semi_sync_replica_status"] != "ON" || i < 0:
		return errNotAcknowledging
	}
	// A member with a hung connection doesn't learn that it was displaced, but receives nothing.
	if r.identityOf(member) != acks[i].identity && acks[i].at.Unmap() != member.Address.Addr() {
		if err := c.awaitProgress(ctx, there, status["retrieved_gtid_set"]); err != nil {
			return err
		}
	}
	r.learn(member, acks[i].identity)
	return nil
}

// awaitProgress returns when a replica has received more than a set, or has everything.
func (c session) awaitProgress(ctx context.Context, there session, received string) error {
	written, err := c.logged(ctx)
	if err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, _, err1 := there.replica(ctx)
		left, err2 := c.lacking(ctx, written, r["retrieved_gtid_set"], r["executed_gtid_set"])
		if err := cmp.Or(err1, err2); err != nil || left == "" || r["retrieved_gtid_set"] != received {
			return true, err
		}
		return false, errNotReceiving
	})
}

package mysql

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/solevip/solevip/database"
)

// identity tells replicas apart. The server serves one connection for each UUID, and a copy of a
// replica's data, which may have its UUID, connects from another host.
type identity struct {
	uuid string // as the replica says; "" for a program that names none
	host string // as the server names it
}

// acknowledger is a connection whose answer ends commits.
type acknowledger struct {
	identity
	session string
	at      netip.Addr // invalid where the server has forgotten the address of the host's name
}

// acknowledgers lists them by the variables that replicas set in their sessions. The server's own
// count is too high after a link was cut: a replaced connection stays for a while.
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

// roll knows which replicas may acknowledge commits, and how each of them appears to this server.
type roll struct {
	mu       sync.Mutex
	expected database.Expected
	known    map[database.Peer]identity // as each member's server said at its configured address
}

func (r *roll) expect(e database.Expected) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expected = e
}

func (r *roll) learn(member database.Peer, is identity) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known == nil {
		r.known = map[database.Peer]identity{}
	}
	r.known[member] = is
}

func (r *roll) knows(member database.Peer, as identity) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.known[member] == as
}

// entitled are the partner, or all members while the ledger names none. It is empty where nobody
// has called [Server.Expect].
func (r *roll) entitled() []database.Peer {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.expected.Partner != (database.Peer{}) {
		return []database.Peer{r.expected.Partner}
	}
	return r.expected.Members
}

// member is the one that has an address.
func (r *roll) member(at netip.AddrPort) (database.Peer, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.expected.Members {
		if m.Address == at {
			return m, true
		}
	}
	return database.Peer{}, false
}

// attendance is who acknowledges.
type attendance struct {
	answering []netip.Addr   // see [database.State.Answering]
	strangers []acknowledger // which must not acknowledge
	// unchecked says that one of them was not confirmed by a member's own server.
	unchecked bool
}

// call sorts acknowledgers into those of some members, and strangers. Until a member has been asked,
// the only replica from its address counts as that member. Without members nobody is a stranger.
func (r *roll) call(acks []acknowledger, members []database.Peer) (out attendance) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range acks {
		checked := slices.IndexFunc(members, func(m database.Peer) bool { return a.uuid != "" && r.known[m] == a.identity })
		likely := slices.IndexFunc(members, func(m database.Peer) bool { return r.known[m] == identity{} && m.Address.Addr() == a.at.Unmap() })
		shares := slices.ContainsFunc(acks, func(other acknowledger) bool { return other != a && other.at == a.at })
		switch {
		case len(members) == 0:
			out.answering = append(out.answering, a.at)
		case checked >= 0:
			out.answering = append(out.answering, members[checked].Address.Addr())
		case likely >= 0 && !shares && a.uuid != "":
			out.answering, out.unchecked = append(out.answering, members[likely].Address.Addr()), true
		default:
			out.strangers, out.unchecked = append(out.strangers, a), true
		}
	}
	return out
}

// sole is the member that acknowledges, if that is known, and entitled to.
func (r *roll) sole(acks []acknowledger) (database.Peer, bool) {
	entitled := r.entitled()
	r.mu.Lock()
	defer r.mu.Unlock()
	for member, is := range r.known {
		if len(acks) == 1 && acks[0].identity == is && (len(entitled) == 0 || slices.Contains(entitled, member)) {
			return member, true
		}
	}
	return database.Peer{}, false
}

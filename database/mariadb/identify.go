package mariadb

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// identification says which replicas acknowledge, in one incarnation of the server's process.
//
// The server only counts them. So each member is asked at its configured address whether it is one
// of them, and any that are left over are foreign. A connection acknowledges from its beginning or
// never, so an answer is valid for as long as that connection.
type identification struct {
	process  local.Process
	ended    time.Time // zero once an eviction has used it
	members  []acknowledger
	foreign  bool     // more replicas acknowledged than these members
	suspects []reader // the connections that may be a foreign replica's
	unplaced bool     // a member couldn't be asked, and may connect from any address
	eviction eviction // the last attempt
	evicted  uint64   // see [dbstate.Acks.Evicted]
}

// in returns an empty identification for another process.
func (id identification) in(p local.Process) identification {
	if id.process != p {
		return identification{process: p}
	}
	return id
}

// setForeign counts a replica that has left as evicted, because no check may have reported it.
func (id *identification) setForeign(foreign bool) {
	if id.foreign && !foreign {
		id.evicted++
	}
	id.foreign = foreign
}

// askTime is how long a member may take to say whether it acknowledges.
const askTime = 700 * time.Millisecond

// login is an account's name and the host that it comes from, as the server shows that.
type login struct{ user, host string }

func (l login) String() string { return mysqlbase.Quote(l.user) + "@" + mysqlbase.Quote(l.host) }

// reader is a connection that reads the binary log.
type reader struct {
	id string
	login
}

func loginOf(thread map[string]string) login { return login{thread["user"], mysqlbase.HostOf(thread)} }

func (f facts) readers() []reader {
	var out []reader
	for _, t := range f.threads {
		if strings.HasPrefix(t["command"], "Binlog Dump") {
			out = append(out, reader{t["id"], loginOf(t)})
		}
	}
	return out
}

// clients is how many of the readers acknowledge.
func (f facts) clients() int { return f.count("rpl_semi_sync_master_clients") }

func (f facts) hasAckClient() bool { return f.clients() > 0 }

// acknowledger is a member whose server acknowledges.
type acknowledger struct {
	dbstate.Peer
	readers []reader // one of these is its connection
	assumed bool     // it couldn't be asked, and these come from its address
}

// present returns the members that still have the connections by which they were identified.
func (id identification) present(f facts) []acknowledger {
	readers := f.readers()
	return slices.DeleteFunc(slices.Clone(id.members), func(a acknowledger) bool {
		return id.process != f.process || slices.ContainsFunc(a.readers, func(one reader) bool { return !slices.Contains(readers, one) })
	})
}

// verified returns the present members that reported themselves that they acknowledge.
func (id identification) verified(f facts) []acknowledger {
	return slices.DeleteFunc(id.present(f), func(a acknowledger) bool { return a.assumed })
}

// explains reports whether each replica that acknowledges is a verified member.
func (id identification) explains(f facts) bool {
	return !f.hasAckClient() || len(id.verified(f)) == f.clients()
}

// identify finds out which members acknowledge. It needs the turn.
func (rs *replicaSet) identify(ctx context.Context, members []dbstate.Peer) error {
	var before facts
	var password string
	err := rs.db.withFacts(ctx, func(c *session, f facts) (err error) {
		before = f
		password, err = c.Password(ctx)
		return err
	})
	if err != nil {
		return err
	}
	now := rs.current().in(before.process)
	now.members = now.verified(before)
	members = slices.DeleteFunc(slices.Clone(members), func(p dbstate.Peer) bool {
		return slices.ContainsFunc(now.members, func(a acknowledger) bool { return a.Peer == p })
	})
	reports := rs.db.askMembers(ctx, password, members, before.set["server_id"], before.clients()-len(now.members))

	c, err := rs.db.session(ctx) // not earlier: the others need our connections while a member doesn't answer
	if err != nil {
		return err
	}
	defer c.Close()
	f, err1 := c.facts(ctx)
	hosts, err2 := c.replicaHosts(ctx)
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	if f.process != before.process || f.clients() != before.clients() {
		return errors.New("replicas connected or disconnected while the members were queried")
	}
	steady := slices.DeleteFunc(f.readers(), func(r reader) bool { return !slices.Contains(before.readers(), r) })
	for _, r := range reports {
		a := acknowledger{r.Peer, r.readers(ctx, steady, hosts), r.err != nil}
		if len(a.readers) > 0 && len(now.members) < f.clients() {
			now.members = append(now.members, a)
		} else if !a.assumed {
			return errors.New("the replication connection of " + r.Node + " changed during the check")
		}
	}
	now.setForeign(f.clients() > len(now.members))
	if !now.foreign || !f.waits() && !now.ended.IsZero() { // the next eviction starts over
		now.eviction = eviction{}
	}
	now.unplaced = slices.ContainsFunc(reports, func(r report) bool { return r.err != nil && rs.hostOf(r.Peer) == "" })
	now.suspects, now.ended = rs.suspects(f, now.members, hosts), time.Now()
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.identified = now
	for _, a := range now.verified(f) {
		rs.logins[a.Node] = a.readers[0].login
	}
	return nil
}

// replicaHosts are the hosts of the readers that are replicas, by server_id. A replica may name any
// host there, with report_host.
func (c *session) replicaHosts(ctx context.Context) (map[string]string, error) {
	rows, err := c.Rows(ctx, "SHOW SLAVE HOSTS")
	out := map[string]string{}
	for _, r := range rows {
		out[r["server_id"]] = r["host"]
	}
	return out, err
}

// report is a member's replication status, or the error of the query.
type report struct {
	dbstate.Peer
	acknowledges   bool
	serverID, user string
	err            error
}

// askMembers returns the members that acknowledge, followed by those that can't be asked. It stops
// waiting once the sought number acknowledge.
func (db *connections) askMembers(ctx context.Context, password string, members []dbstate.Peer, source string, sought int) []report {
	ctx, cancel := mysqlbase.Soon(ctx, askTime)
	defer cancel()
	reports := make(chan report, len(members))
	for _, m := range members {
		go func() { reports <- db.askMember(ctx, password, m, source) }()
	}
	var yes, unknown []report
	for range members {
		if len(yes) >= sought {
			cancel()
		}
		if r := <-reports; r.err != nil {
			unknown = append(unknown, r)
		} else if r.acknowledges {
			yes = append(yes, r)
		}
	}
	return append(yes[:min(len(yes), max(sought, 0))], unknown...)
}

func (db *connections) askMember(ctx context.Context, password string, m dbstate.Peer, source string) report {
	there, err := db.wrap(db.host.LogIn(ctx, password, m))
	if err != nil {
		return report{Peer: m, err: err}
	}
	defer there.Close()
	r, err1 := there.replica(ctx)
	self, err2 := there.Row(ctx, `SELECT @@global.server_id AS id,
		(SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Rpl_semi_sync_slave_status') AS answers`)
	acknowledges := r["slave_io_running"] == "Yes" && r["master_server_id"] == source && self["answers"] == "ON"
	return report{m, acknowledges, self["id"], r["master_user"], errors.Join(err1, err2)}
}

// readers are those that could be the member's connection. The best evidence comes first.
func (r report) readers(ctx context.Context, all []reader, hosts map[string]string) []reader {
	keep := func(is func(reader) bool) []reader {
		return slices.DeleteFunc(slices.Clone(all), func(one reader) bool { return !is(one) })
	}
	atHome := func(one reader) bool {
		return slices.Contains(mysqlbase.Resolve(ctx, one.host), r.Address.Addr().Unmap())
	}
	if r.err != nil {
		return keep(func(one reader) bool { return isOwnAccount(one.user) && atHome(one) })
	}
	if all = keep(func(one reader) bool { return one.user == r.user }); len(all) == 1 {
		return all
	}
	if found := keep(func(one reader) bool { return one.host == hosts[r.serverID] }); len(found) > 0 {
		return found
	}
	if found := keep(atHome); len(found) > 0 {
		return found
	}
	return all
}

// suspects are the readers that are no member's, the likeliest first: a connection that a member has
// left behind, then replicas before other readers of the log, and the newest before the older.
func (rs *replicaSet) suspects(f facts, members []acknowledger, hosts map[string]string) []reader {
	out := slices.DeleteFunc(f.readers(), func(one reader) bool {
		return slices.ContainsFunc(members, func(a acknowledger) bool { return slices.Contains(a.readers, one) })
	})
	rs.mu.Lock()
	defer rs.mu.Unlock()
	known, replicas := slices.Collect(maps.Values(rs.logins)), slices.Collect(maps.Values(hosts))
	rank := func(one reader) int64 {
		id, _ := strconv.ParseInt(one.id, 10, 64)
		switch {
		case slices.Contains(known, one.login):
			return id + 2<<60
		case slices.Contains(replicas, one.host):
			return id + 1<<60
		}
		return id
	}
	slices.SortFunc(out, func(a, b reader) int { return cmp.Compare(rank(b), rank(a)) })
	return out
}

package mariadb

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// The server only counts the replicas that acknowledge. So each member is asked at its configured
// address whether it is one of them, and any that are left over are strangers. A connection
// acknowledges from its beginning or never, so an answer holds for as long as that connection.

// askTime is how long a member may take to say whether it acknowledges.
const askTime = 700 * time.Millisecond

// login is an account's name and the host that it comes from, as the server shows that.
type login struct{ user, host string }

func (l login) String() string { return mysqlbase.Quote(l.user) + "@" + mysqlbase.Quote(l.host) }

// addresses returns none for a name that can't be resolved.
func (l login) addresses(ctx context.Context) []netip.Addr {
	ctx, cancel := mysqlbase.Soon(ctx, askTime)
	defer cancel()
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", l.host)
	for i := range all {
		all[i] = all[i].Unmap()
	}
	return all
}

// reader is a connection that reads the binary log.
type reader struct {
	id string
	login
}

// loginOf cuts the port off. The server writes IPv6 without brackets.
func loginOf(thread map[string]string) login {
	host := thread["host"]
	if i := strings.LastIndexByte(host, ':'); i >= 0 {
		host = host[:i]
	}
	return login{thread["user"], host}
}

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

// answered reports whether any does.
func (f facts) answered() bool { return f.clients() > 0 }

// answerer is a member whose server acknowledges.
type answerer struct {
	database.Peer
	readers []reader // one of these is its connection
	assumed bool     // it couldn't be asked, and these come from its address
}

// roll says who acknowledges, in one life of the server's process.
type roll struct {
	process   process
	members   []answerer
	strangers []netip.Addr // that could not be kept out
	ousting   ousting      // by the call that made this roll
}

// present are the members that still have the connections by which they were known.
func (r roll) present(f facts) []answerer {
	readers := f.readers()
	return slices.DeleteFunc(slices.Clone(r.members), func(a answerer) bool {
		return r.process != f.process || slices.ContainsFunc(a.readers, func(one reader) bool { return !slices.Contains(readers, one) })
	})
}

// verified are those of them that said so themselves.
func (r roll) verified(f facts) []answerer {
	return slices.DeleteFunc(r.present(f), func(a answerer) bool { return a.assumed })
}

// explains reports whether each replica that acknowledges is a member that said so.
func (r roll) explains(f facts) bool { return !f.answered() || len(r.verified(f)) == f.clients() }

// members are the servers that may acknowledge. It is called with the lock.
func (s *Server) members() []database.Peer {
	out := slices.Clone(s.expected.Members)
	if s.partner != nil && !slices.Contains(out, *s.partner) {
		out = append(out, *s.partner)
	}
	return out
}

// answering is [database.State.Answering]. It is called with the lock.
func (s *Server) answering(f facts) []netip.Addr {
	var out []netip.Addr
	if len(s.members()) == 0 { // nobody can be asked
		for _, r := range f.readers() {
			at, _ := netip.ParseAddr(r.host)
			out = append(out, at.Unmap())
		}
		return out[:min(f.clients(), len(out))]
	}
	present := s.roll.present(f)
	if f.answered() && !s.silent(f) {
		for _, a := range present {
			out = append(out, a.Address.Addr().Unmap())
		}
	}
	if s.roll.process == f.process && f.clients() > len(present) {
		out = append(out, s.roll.strangers...)
	}
	return out
}

// callRoll finds out which members acknowledge. With oust it takes that power from everybody else.
func (s *Server) callRoll(ctx context.Context, members []database.Peer, oust bool) error {
	s.calling.Lock()
	defer s.calling.Unlock()
	before, password, err := s.factsAndPassword(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	was := s.roll
	s.mu.Unlock()
	now := roll{process: before.process, members: was.verified(before)}
	members = slices.DeleteFunc(slices.Clone(members), func(p database.Peer) bool {
		return slices.ContainsFunc(now.members, func(a answerer) bool { return a.Peer == p })
	})
	reports := s.askMembers(ctx, password, members, before.set["server_id"], before.clients()-len(now.members))

	c, err := s.session(ctx) // not earlier: the others need our connections while a member doesn't answer
	if err != nil {
		return err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	if f.process != before.process || f.clients() != before.clients() {
		return errors.New("replicas connected or disconnected while the members were queried")
	}
	hosts, err := c.replicaHosts(ctx)
	if err != nil {
		return err
	}
	steady := slices.DeleteFunc(f.readers(), func(r reader) bool { return !slices.Contains(before.readers(), r) })
	for _, r := range reports {
		a := answerer{r.Peer, r.readers(ctx, steady, hosts), r.err != nil}
		if len(a.readers) > 0 && len(now.members) < f.clients() {
			now.members = append(now.members, a)
		} else if !a.assumed {
			return errors.New("the replication connection of " + r.Node + " changed during the check")
		}
	}
	if oust && f.clients() > len(now.members) {
		suspects := s.suspects(f, now.members, hosts)
		s.doubtStranger(f)
		now.ousting, err = c.oust(ctx, suspects, now, was.ousting, slices.ContainsFunc(reports, s.unplaced))
		s.doubtStranger(f) // again: a confirmation from before its end doesn't count
		if now.ousting.futile || now.ousting.remains && was.ousting.remains {
			now.strangers = []netip.Addr{s.addressOf(ctx, suspects)}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.roll = now
	for _, a := range now.verified(f) {
		s.logins[a.Node] = a.readers[0].login
	}
	return err
}

func (s *Server) factsAndPassword(ctx context.Context) (f facts, password string, err error) {
	c, err := s.session(ctx)
	if err != nil {
		return f, "", err
	}
	defer c.Close()
	if password, err = c.Password(ctx); err == nil {
		f, err = c.facts(ctx)
	}
	return f, password, err
}

// unplaced reports whether a member can't be asked, and may connect from any address.
func (s *Server) unplaced(r report) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, known := s.logins[r.Node]
	return r.err != nil && !known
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

// report is what a member says of itself, or why it says nothing.
type report struct {
	database.Peer
	acknowledges   bool
	serverID, user string
	err            error
}

// askMembers returns the members that acknowledge, and after them those that can't be asked. It
// waits for no more of the first kind than are sought.
func (s *Server) askMembers(ctx context.Context, password string, members []database.Peer, source string, sought int) []report {
	ctx, cancel := mysqlbase.Soon(ctx, askTime)
	defer cancel()
	reports := make(chan report, len(members))
	for _, m := range members {
		go func() { reports <- s.askMember(ctx, password, m, source) }()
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

func (s *Server) askMember(ctx context.Context, password string, m database.Peer, source string) report {
	there, err := s.wrap(s.host.LogIn(ctx, password, m))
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
	atHome := func(one reader) bool { return slices.Contains(one.addresses(ctx), r.Address.Addr().Unmap()) }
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

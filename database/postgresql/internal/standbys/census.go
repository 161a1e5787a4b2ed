package standbys

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// Sender is a WAL sender of the primary whose standby has a partner's name.
type Sender struct {
	id        string // no later connection has the same
	Name      string
	From      netip.Addr // invalid on the unix socket
	streaming bool       // it has caught up; only then does its acknowledgement end commits
	flushed   wal.LSN    // as the standby reports it
}

func (one Sender) String() string {
	if !one.From.IsValid() {
		return "a standby on this machine"
	}
	return "a standby at " + one.From.String()
}

// Senders picks those connections from the rows of pg_stat_replication, which come oldest first. It
// ignores the case of names, as the server does.
func Senders(replicas []pgsql.Row) (out []Sender) {
	for _, r := range replicas {
		who := strings.ToLower(r["name"])
		if r["state"] == "startup" || r["state"] == "backup" || !strings.HasPrefix(who, StandbyPrefix) && !strings.HasPrefix(who, Nobody) {
			continue
		}
		from, _ := netip.ParseAddr(r["address"])
		has, _ := wal.ParseLSN(r["has"])
		out = append(out, Sender{r["pid"] + " " + r["since"], r["name"], from.Unmap(), r["state"] == "streaming", has})
	}
	return out
}

// Remaining returns the connections of an earlier list that still exist.
func Remaining(earlier, now []Sender) []Sender {
	return slices.DeleteFunc(slices.Clone(earlier), func(one Sender) bool {
		return !slices.ContainsFunc(now, func(other Sender) bool { return other.id == one.id })
	})
}

// Receiver is what a member's server reports about its WAL receiver.
type Receiver struct {
	Known    bool   // the server has answered, or is known to be down
	Name     string // "" while it isn't connected
	Received wal.LSN
	exposed  bool
}

// ReadReceiver asks a standby about its WAL receiver.
func ReadReceiver(ctx context.Context, c pgsql.Querier) (Receiver, error) {
	r, err := c.Row(ctx, `SELECT conninfo, greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) AS has FROM pg_stat_wal_receiver`)
	source := pgsql.ParseConninfo(r["conninfo"])
	has, _ := wal.ParseLSN(r["has"])
	return Receiver{err == nil, source["application_name"], has, source["passfile"] == datadir.ExposedPasswordFile}, err
}

// Receives reports whether a standby's WAL receiver is connected.
func Receives(ctx context.Context, c pgsql.Querier) (bool, error) {
	r, err := ReadReceiver(ctx, c)
	return r.Name != "", err
}

// origin says which member a connection belongs to.
type origin struct {
	member  netip.Addr // the configured address of the member; invalid if it is no member
	exposed bool       // the member has its password where backups copy it
}

// Census records which member each WAL sender serves. Neither a name nor an address proves that: a
// copy may run on the partner's node, and a partner may connect from another of its addresses. So
// the members' servers are asked at their configured addresses, once for each new connection.
type Census struct {
	at      time.Time
	asked   []string                  // the connections that existed then
	origins map[string]origin         // by connection; one that is missing is undecided
	routes  map[netip.Addr]netip.Addr // from where each member connected last
}

// RecheckEvery is how often connections that belong to no member are checked again.
const RecheckEvery = 5 * time.Second

// Covers reports whether the members needn't be asked about these connections now.
func (c Census) Covers(all []Sender) bool {
	return !slices.ContainsFunc(all, func(one Sender) bool {
		return !c.origins[one.id].member.IsValid() && (!slices.Contains(c.asked, one.id) || time.Since(c.at) > RecheckEvery)
	})
}

// memberAt returns the member that is known to connect from an address, or an invalid address.
func (c Census) memberAt(from netip.Addr, members []dbstate.Peer) netip.Addr {
	for _, m := range members {
		if at := m.Address.Addr().Unmap(); from.IsValid() && (at == from || c.routes[at] == from) {
			return at
		}
	}
	return netip.Addr{}
}

// Next returns the census after the members have answered. Each member gets at most one connection,
// which has its name and claims no more WAL than the member has. The other connections belong to no
// member, except that those from a member that didn't answer stay undecided.
func (c Census) Next(all []Sender, members []dbstate.Peer, heard []Receiver) Census {
	out := Census{at: time.Now(), origins: map[string]origin{}, routes: map[netip.Addr]netip.Addr{}}
	maps.Copy(out.routes, c.routes)
	var silent []dbstate.Peer
	for i, m := range members {
		at := m.Address.Addr().Unmap()
		fits := func(one Sender) bool { return one.Name == heard[i].Name && one.flushed <= heard[i].Received }
		own := slices.IndexFunc(all, func(one Sender) bool { return c.origins[one.id].member == at && (!heard[i].Known || fits(one)) })
		if own < 0 {
			own = slices.IndexFunc(all, func(one Sender) bool { return fits(one) && c.memberAt(one.From, members) == at })
		}
		if own < 0 {
			own = slices.IndexFunc(all, fits)
		}
		switch {
		case own >= 0:
			out.origins[all[own].id] = origin{at, heard[i].exposed || c.origins[all[own].id].exposed}
			out.routes[at] = all[own].From
		case !heard[i].Known:
			silent = append(silent, m)
		}
	}
	for _, one := range all {
		out.asked = append(out.asked, one.id)
		if _, decided := out.origins[one.id]; !decided && !c.memberAt(one.From, silent).IsValid() {
			out.origins[one.id] = c.origins[one.id] // a member's former connection may linger
		}
	}
	return out
}

// Explains reports whether the answers so far give each new connection to the member at its address.
func (c Census) Explains(all []Sender, members []dbstate.Peer, heard []Receiver) bool {
	next := c.Next(all, members, heard)
	return !slices.ContainsFunc(all, func(one Sender) bool {
		member := next.origins[one.id].member
		return !member.IsValid() || member != c.memberAt(one.From, members)
	})
}

// Classify sorts the connections by their origin, and by whether commits wait for them.
func (c Census) Classify(all []Sender, awaited []string, e dbstate.Expected) Connected {
	out := Connected{awaited: awaited}
	standby := e.Standby.Address.Addr().Unmap()
	for _, one := range all {
		o, decided := c.origins[one.id]
		switch {
		case len(e.Members) == 0: // there is nobody to ask
			o.member = one.From
		case !decided && !out.withdrawn(one.Name):
			o.member = c.memberAt(one.From, e.Members)
		}
		switch counts := out.awaits(one.Name); {
		case o.member.IsValid() && (counts || !standby.IsValid() || o.member == standby):
			out.members = append(out.members, memberSender{one, o})
		case o.member.IsValid(): // it was the partner, and is about to change its name
		case counts && (decided || c.routes[standby].IsValid()):
			out.Impostors = append(out.Impostors, one)
		case counts:
			out.undecided = append(out.undecided, one)
		case decided:
			out.outsiders = append(out.outsiders, one)
		}
	}
	return out
}

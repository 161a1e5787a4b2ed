package postgresql

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// sender is one connection over which the writer sends its log under a partner's name.
type sender struct {
	id        string // of this connection, and no later one
	name      string
	from      netip.Addr // invalid on the unix socket
	streaming bool       // it has caught up; only then does its answer end commits
	has       wal.LSN    // on its disk, as it says
}

// senders are those connections, oldest first. The server compares names without regard to case.
func (f facts) senders() (out []sender) {
	for _, r := range f.replicas {
		who := strings.ToLower(r["name"])
		if r["state"] == "startup" || r["state"] == "backup" || !strings.HasPrefix(who, partnerName) && !strings.HasPrefix(who, nobody) {
			continue
		}
		from, _ := netip.ParseAddr(r["address"])
		has, _ := wal.ParseLSN(r["has"])
		out = append(out, sender{r["pid"] + " " + r["since"], r["name"], from.Unmap(), r["state"] == "streaming", has})
	}
	return out
}

// origin says whose a connection is.
type origin struct {
	member  netip.Addr // the configured address of the member; invalid for a stranger
	exposed bool       // the member has its password where backups copy it
}

// census says whose the writer's connections are. Neither a name nor an address shows that: a copy
// may run on the partner's machine, and a partner may connect from another of its addresses. So the
// members' servers are asked, at their configured addresses, once for each new connection.
type census struct {
	at      time.Time
	asked   []string                  // the connections that there were
	origins map[string]origin         // by connection; one that is missing is undecided
	routes  map[netip.Addr]netip.Addr // from where each member connected last
}

// censusEvery is how often connections that are no member's are checked again.
const censusEvery = 5 * time.Second

// covers reports whether nothing needs to be asked about these connections now.
func (c census) covers(all []sender) bool {
	return !slices.ContainsFunc(all, func(one sender) bool {
		return !c.origins[one.id].member.IsValid() && (!slices.Contains(c.asked, one.id) || time.Since(c.at) > censusEvery)
	})
}

// memberAt is the member that is known to connect from an address, or invalid.
func (c census) memberAt(from netip.Addr, members []database.Peer) netip.Addr {
	for _, m := range members {
		if at := m.Address.Addr().Unmap(); from.IsValid() && (at == from || c.routes[at] == from) {
			return at
		}
	}
	return netip.Addr{}
}

// reception is what a member's server says of its receiver.
type reception struct {
	known   bool   // it has answered, or doesn't run
	name    string // "" while it isn't connected
	has     wal.LSN
	exposed bool
}

func (c *session) reception(ctx context.Context) (reception, error) {
	r, err := c.Row(ctx, `SELECT conninfo, greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) AS has FROM pg_stat_wal_receiver`)
	source := pgsql.ParseConninfo(r["conninfo"])
	has, _ := wal.ParseLSN(r["has"])
	return reception{err == nil, source["application_name"], has, source["passfile"] == datadir.ExposedPasswordFile}, err
}

// receptions asks all members at once.
func (s *Server) receptions(ctx context.Context, members []database.Peer) ([]reception, error) {
	password, err := s.password(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, inquiryTime*3/4)
	defer cancel()
	out := make([]reception, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() {
			there, err := s.visit(ctx, password, m)
			if err != nil {
				out[i].known = errors.Is(err, syscall.ECONNREFUSED)
				return
			}
			defer there.Close()
			out[i], _ = there.reception(ctx)
		})
	}
	asking.Wait()
	return out, nil
}

// takeCensus decides the connections that the last census didn't find to be a member's.
func (s *Server) takeCensus(ctx context.Context, last census, all []sender, members []database.Peer) census {
	heard, err := s.receptions(ctx, members)
	if err != nil {
		return last
	}
	// A member that has reconnected meanwhile disowns a connection that was its own.
	f, err := s.ask(ctx)
	if err != nil {
		return last
	}
	now := f.senders()
	all = slices.DeleteFunc(slices.Clone(all), func(one sender) bool {
		return !slices.ContainsFunc(now, func(other sender) bool { return other.id == one.id })
	})
	return last.next(all, members, heard)
}

// next gives each member at most one connection: one with its name that claims no more than the
// member has. The rest are strangers, except at the address of a member that didn't answer.
func (c census) next(all []sender, members []database.Peer, heard []reception) census {
	out := census{at: time.Now(), origins: map[string]origin{}, routes: map[netip.Addr]netip.Addr{}}
	maps.Copy(out.routes, c.routes)
	var silent []database.Peer
	for i, m := range members {
		at := m.Address.Addr().Unmap()
		fits := func(one sender) bool { return one.name == heard[i].name && one.has <= heard[i].has }
		own := slices.IndexFunc(all, func(one sender) bool { return c.origins[one.id].member == at && (!heard[i].known || fits(one)) })
		if own < 0 {
			own = slices.IndexFunc(all, func(one sender) bool { return fits(one) && c.memberAt(one.from, members) == at })
		}
		if own < 0 {
			own = slices.IndexFunc(all, fits)
		}
		switch {
		case own >= 0:
			out.origins[all[own].id] = origin{at, heard[i].exposed || c.origins[all[own].id].exposed}
			out.routes[at] = all[own].from
		case !heard[i].known:
			silent = append(silent, m)
		}
	}
	for _, one := range all {
		out.asked = append(out.asked, one.id)
		if _, decided := out.origins[one.id]; !decided && !c.memberAt(one.from, silent).IsValid() {
			out.origins[one.id] = c.origins[one.id] // a member's former connection may linger
		}
	}
	return out
}

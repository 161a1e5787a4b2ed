package postgresql

import (
	"context"
	"net/netip"
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// demand is what the writer's server says about a standby's name.
type demand struct {
	awaited   string // the name under which commits wait for this standby's life; "" if they don't
	namesakes int    // connections under its present name, with its own
}

func (c *session) demand(ctx context.Context, life, who string) (d demand, err error) {
	r, err := c.Row(ctx, `SELECT current_setting('synchronous_standby_names') AS names,
		(SELECT count(*) FROM pg_stat_replication WHERE state IN ('catchup', 'streaming') AND application_name = `+pgsql.Quote(who)+`) AS namesakes`)
	if names := awaitedIn(r["names"]); len(names) > 0 && lifeOf(names[0]) == life {
		d.awaited = names[0]
	}
	d.namesakes, _ = strconv.Atoi(r["namesakes"])
	return d, err
}

// receives reports whether this standby's receiver is connected.
func (c *session) receives(ctx context.Context) (bool, error) {
	r, err := c.reception(ctx)
	return r.name != "", err
}

// chooseName records in the note under which life and alias this standby connects next. A standby
// for which commits wait takes the name that they wait for, and keeps its life. Any other begins a
// new life if a copy may have its name; nothing depends on the old one.
func (s *Server) chooseName(ctx context.Context, c, there *session) error {
	n := s.data().Note().Unpaired() // what it said about our own partner was for the time until now
	d, err := there.demand(ctx, n.Life, partnerName+n.Life+n.Alias)
	if err != nil {
		return err
	}
	receives, err := c.receives(ctx)
	switch {
	case err != nil:
		return err
	case d.awaited != "":
		n.Alias = aliasOf(d.awaited)
	case s.data().PasswordExposed() && n.Alias == "", d.namesakes > 1, d.namesakes == 1 && !receives:
		return s.data().NewIncarnation()
	}
	return s.data().WriteNote(n)
}

// nameCheck is the outcome of a partner's question to the writer.
type nameCheck struct {
	at       time.Time
	source   netip.AddrPort
	name     string
	failed   bool
	outdated bool
}

// outdated reports whether the partner must connect under another name. It asks the writer at each
// look, and less often while that fails.
func (s *Server) outdated(ctx context.Context, f facts) bool {
	source, who := f.follows(), f.source["application_name"]
	check := s.nameCheck.last()
	if source.IsValid() && (!check.failed || check.source != source || time.Since(check.at) > censusEvery) {
		check = s.nameCheck.ask(ctx, s, func(ctx context.Context) nameCheck {
			d, err := s.demandOf(ctx, source, f.note.Life, who)
			return nameCheck{time.Now(), source, who, err != nil, d.awaited != "" && d.awaited != who || d.awaited == "" && d.namesakes > 1}
		})
	}
	return check.outdated && check.source == source && check.name == who
}

func (s *Server) demandOf(ctx context.Context, source netip.AddrPort, life, who string) (d demand, err error) {
	err = s.onWriter(ctx, source, func(there *session) error {
		d, err = there.demand(ctx, life, who)
		return err
	})
	return d, err
}

// onWriter asks over a connection that is kept.
func (s *Server) onWriter(ctx context.Context, source netip.AddrPort, ask func(there *session) error) error {
	there, err := s.visit(ctx, "", database.Peer{Node: "the writer", Address: source})
	if err != nil {
		return err
	}
	defer there.Close()
	return ask(there)
}

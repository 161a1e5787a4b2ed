package postgresql

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/inquiry"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/status"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// whoAnswers sorts the connections, after a new census where one is due.
func (s *Server) whoAnswers(ctx context.Context, f status.Facts) standbys.Connected {
	e, all, c := s.expected(), standbys.Senders(f.Replicas), s.census.Last()
	if e.Partner.Address.IsValid() && !slices.Contains(e.Members, e.Partner) {
		e.Members = append(slices.Clone(e.Members), e.Partner)
	}
	if last := c; len(e.Members) > 0 && !c.Covers(all) {
		c = s.census.Ask(ctx, s.ctx, &s.tending, func(ctx context.Context) standbys.Census { return s.takeCensus(ctx, last, all, e.Members) })
	}
	return c.Classify(all, f.Awaited(), e)
}

// rename has commits wait for the names that they should. No wait ends by that.
func (s *Server) rename(ctx context.Context, c *session, a standbys.Connected) error {
	names := a.ShouldAwait()
	if slices.Equal(names, a.Awaited()) {
		return nil
	}
	for _, one := range a.Impostors {
		s.o.Log.Warn("a standby that is no member has the partner's name; the partner gets a new one", "address", one.From, "name", one.Name)
	}
	if err := c.await(ctx, names...); err != nil || len(a.Impostors) == 0 {
		return err
	}
	// Each connection reads the setting for itself, and its answers count until it has.
	var r pgsql.Row
	err := poll.Until(ctx, func() (done bool, err error) {
		r, err = c.Row(ctx, `SELECT pg_current_wal_flush_lsn() AS at WHERE NOT EXISTS (SELECT FROM pg_stat_replication
			WHERE sync_priority > 0 AND application_name <> `+pgsql.Quote(names[0])+")")
		return err != nil || r != nil, err
	})
	if err != nil {
		return err
	}
	n := s.data().Note()
	if n.Doubt, err = wal.ParseLSN(r["at"]); err != nil {
		return err
	}
	n.Since = max(n.Since, n.Doubt)
	return s.data().WriteNote(n)
}

// receptions asks all members at once.
func (s *Server) receptions(ctx context.Context, members []database.Peer) ([]standbys.Receiver, error) {
	password, err := s.password(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, inquiry.Timeout*3/4)
	defer cancel()
	out := make([]standbys.Receiver, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() {
			there, err := s.visit(ctx, password, m)
			if err != nil {
				out[i].Known = errors.Is(err, syscall.ECONNREFUSED)
				return
			}
			defer there.Close()
			out[i], _ = standbys.ReadReceiver(ctx, there)
		})
	}
	asking.Wait()
	return out, nil
}

// takeCensus decides the connections that the last census didn't find to be a member's.
func (s *Server) takeCensus(ctx context.Context, last standbys.Census, all []standbys.Sender, members []database.Peer) standbys.Census {
	heard, err := s.receptions(ctx, members)
	if err != nil {
		return last
	}
	// A member that has reconnected meanwhile disowns a connection that was its own.
	f, err := s.ask(ctx)
	if err != nil {
		return last
	}
	return last.Next(standbys.Remaining(all, standbys.Senders(f.Replicas)), members, heard)
}

// chooseName records in the note under which life and alias this standby connects next. A standby
// for which commits wait takes the name that they wait for, and keeps its life. Any other begins a
// new life if a copy may have its name; nothing depends on the old one.
func (s *Server) chooseName(ctx context.Context, c, there *session) error {
	n := s.data().Note().Unpaired() // what it said about our own partner was for the time until now
	d, err := standbys.ReadNameUse(ctx, there, n.Life, standbys.PartnerPrefix+n.Life+n.Alias)
	if err != nil {
		return err
	}
	receives, err := standbys.Receives(ctx, c)
	switch {
	case err != nil:
		return err
	case d.Awaited != "":
		n.Alias = standbys.AliasOf(d.Awaited)
	case s.data().PasswordExposed() && n.Alias == "", d.Connections > 1, d.Connections == 1 && !receives:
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
func (s *Server) outdated(ctx context.Context, f status.Facts) bool {
	source, who := f.Follows(), f.Source["application_name"]
	check := s.nameCheck.Last()
	if source.IsValid() && (!check.failed || check.source != source || time.Since(check.at) > standbys.RecheckEvery) {
		check = s.nameCheck.Ask(ctx, s.ctx, &s.tending, func(ctx context.Context) nameCheck {
			d, err := s.demandOf(ctx, source, f.Note.Life, who)
			return nameCheck{time.Now(), source, who, err != nil, d.Awaited != "" && d.Awaited != who || d.Awaited == "" && d.Connections > 1}
		})
	}
	return check.outdated && check.source == source && check.name == who
}

func (s *Server) demandOf(ctx context.Context, source netip.AddrPort, life, who string) (d standbys.NameUse, err error) {
	err = s.onWriter(ctx, source, func(there *session) error {
		d, err = standbys.ReadNameUse(ctx, there, life, who)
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

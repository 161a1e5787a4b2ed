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
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// whoAnswers classifies the primary's replication connections. It takes a new census first if one
// is due.
func (s *Server) whoAnswers(ctx context.Context, f replstate.Facts) standbys.Connected {
	e, all, c := s.expected(), standbys.Senders(f.Replicas), s.census.Last()
	if e.Partner.Address.IsValid() && !slices.Contains(e.Members, e.Partner) {
		e.Members = append(slices.Clone(e.Members), e.Partner)
	}
	if last := c; len(e.Members) > 0 && !c.Covers(all) {
		c = s.census.Ask(ctx, s.ctx, &s.tending, func(ctx context.Context) standbys.Census { return s.takeCensus(ctx, last, all, e.Members) })
	}
	return c.Classify(all, f.Awaited(), e)
}

// rename makes commits wait for the names from [standbys.Connected.ShouldAwait]. That releases no
// waiting commit.
func (s *Server) rename(ctx context.Context, c *session, a standbys.Connected) error {
	names := a.ShouldAwait()
	if slices.Equal(names, a.Awaited()) {
		return nil
	}
	for _, one := range a.Impostors {
		s.o.Log.Warn("a standby outside the cluster uses the synchronous standby's application_name; solevip gives the real synchronous standby a new application_name", "address", one.From, "name", one.Name)
	}
	if err := c.await(ctx, names...); err != nil || len(a.Impostors) == 0 {
		return err
	}
	// Each WAL sender reads the setting for itself, and its acknowledgements count until it has.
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

// receivers asks all members at once about their WAL receivers.
func (s *Server) receivers(ctx context.Context, members []database.Peer) ([]standbys.Receiver, error) {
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

// takeCensus finds the origin of the connections that the last census gave to no member.
func (s *Server) takeCensus(ctx context.Context, last standbys.Census, all []standbys.Sender, members []database.Peer) standbys.Census {
	heard, err := s.receivers(ctx, members)
	if err != nil {
		return last
	}
	// A member that has reconnected meanwhile no longer reports its earlier connection.
	f, err := s.ask(ctx)
	if err != nil {
		return last
	}
	return last.Next(standbys.Remaining(all, standbys.Senders(f.Replicas)), members, heard)
}

// chooseName records in the note under which incarnation ID and alias this standby connects next.
// If commits wait for this standby, it takes the name that they wait for, and keeps its ID.
// Otherwise nothing depends on the ID, and it gets a new one if a copy may have its name.
func (s *Server) chooseName(ctx context.Context, c, there *session) error {
	n := s.data().Note().Unpaired() // a former primary has no partner any more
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

// nameCheck is the primary's answer about the name of this standby.
type nameCheck struct {
	at       time.Time
	source   netip.AddrPort
	name     string
	failed   bool
	outdated bool
}

// outdated reports whether the partner must connect under another name. It asks the writer at each
// look, and less often while that fails.
func (s *Server) outdated(ctx context.Context, f replstate.Facts) bool {
	source, who := f.Follows(), f.Source["application_name"]
	check := s.nameCheck.Last()
	if source.IsValid() && (!check.failed || check.source != source || time.Since(check.at) > standbys.RecheckEvery) {
		check = s.nameCheck.Ask(ctx, s.ctx, &s.tending, func(ctx context.Context) nameCheck {
			d, err := s.nameUse(ctx, source, f.Note.Life, who)
			return nameCheck{time.Now(), source, who, err != nil, d.Awaited != "" && d.Awaited != who || d.Awaited == "" && d.Connections > 1}
		})
	}
	return check.outdated && check.source == source && check.name == who
}

func (s *Server) nameUse(ctx context.Context, source netip.AddrPort, life, who string) (d standbys.NameUse, err error) {
	err = s.onWriter(ctx, source, func(there *session) error {
		d, err = standbys.ReadNameUse(ctx, there, life, who)
		return err
	})
	return d, err
}

// onWriter runs ask over the kept connection to the primary.
func (s *Server) onWriter(ctx context.Context, source netip.AddrPort, ask func(there *session) error) error {
	there, err := s.visit(ctx, "", database.Peer{Node: "the primary", Address: source})
	if err != nil {
		return err
	}
	defer there.Close()
	return ask(there)
}

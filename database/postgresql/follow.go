package postgresql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
)

// conninfo is how a standby connects to the writer. The server writes it into its log, so the
// password is in a file. The writer ends the connection of a standby that is silent for 3 s: only
// then it knows that it has no partner. The database is for the copying of logical slots.
func conninfo(writer database.Peer, name string) string {
	return fmt.Sprintf("host=%s port=%d user=%s dbname=postgres passfile=%s application_name=%s connect_timeout=3 options=-cwal_sender_timeout=3000",
		writer.Address.Addr(), writer.Address.Port(), role.Name, datadir.PasswordFile, name)
}

// Follow implements [database.Server].
func (s *Server) Follow(ctx context.Context, writer database.Peer, partner bool) error {
	f, err := s.asStandby(ctx)
	if err != nil {
		return err
	}
	if err := s.exchange().Forget(); err != nil { // the daemon may have ended while a copy started
		return err
	}
	if f.Follows() != writer.Address || f.Receiver["status"] != "streaming" {
		if f.Follows() == writer.Address { // the receiver may be refused, which only a new login would mend
			s.peers.At(writer.Address).Drain()
		}
		if err := s.agree(ctx, writer); err != nil {
			return err
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) { // a rewind took longer than a step
		return nil
	}
	return s.receive(ctx, writer, partner)
}

// asStandby closes the server unless it is closed, with all that it has.
func (s *Server) asStandby(ctx context.Context) (replstate.Facts, error) {
	f, err := s.ask(ctx)
	if err != nil || f.Standby() {
		return f, err
	}
	if err := s.Close(ctx, false); err != nil {
		return f, err
	}
	if err := s.Start(ctx, database.Writer); err != nil {
		return f, err
	}
	return s.ask(ctx)
}

// receive has a standby connect to the writer, and waits until it does.
func (s *Server) receive(ctx context.Context, writer database.Peer, partner bool) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	password, err := c.password(ctx)
	if err != nil {
		return err
	}
	there, err := s.visit(ctx, password, writer)
	if err != nil {
		return err
	}
	defer there.Close()
	if err := s.chooseName(ctx, c, there); err != nil {
		return err
	}
	n := s.data().Note()
	who := standbys.ReplicaPrefix + n.Life
	if partner {
		who = standbys.PartnerPrefix + n.Life + n.Alias
	}
	path, err := s.placePassword(ctx, c, c.passwordAt(ctx, there))
	if err != nil {
		return err
	}
	source := strings.Replace(conninfo(writer, who), datadir.PasswordFile, path, 1) + s.tlsWords()
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	slot, err := slots.Claim(ctx, c, there, f)
	if err != nil {
		return err
	}
	if f.Settings["primary_slot_name"] != slot || f.Settings["primary_conninfo"] != source || f.Settings["synchronous_standby_names"] != "" {
		err = c.alter(ctx, autoconf.Set("primary_slot_name", slot), autoconf.Set("primary_conninfo", source), autoconf.Set("synchronous_standby_names", ""))
	}
	if err != nil {
		return err
	}
	s.dropIdleSlots(ctx, c) // from its time as the writer
	began := time.Now()
	return poll.Until(ctx, func() (bool, error) {
		f, err := c.facts(ctx)
		switch {
		case err != nil:
			return true, err
		case f.Server["paused"] == "t":
			err := c.resume(ctx, f)
			return err != nil, err
		case f.Receiver["status"] != "streaming" || pgsql.ParseConninfo(f.Receiver["conninfo"])["application_name"] != who:
			return c.unconnected(ctx, f, time.Since(began))
		}
		// The writer looks when this step has ended, and pairs only with a standby that has caught up.
		poll.Briefly(ctx, catchUpTime, func() (bool, error) { return standbys.HasFlushed(ctx, there, who, 0) })
		return true, c.resumeOnTimeline(ctx, f, there)
	})
}

// catchUpTime is how long [Server.Follow] waits for a connected standby to catch up.
const catchUpTime = 500 * time.Millisecond

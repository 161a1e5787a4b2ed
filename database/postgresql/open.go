package postgresql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
)

// Complete implements [database.Server].
func (s *Server) Complete(ctx context.Context) (database.State, error) {
	f, err := s.asStandby(ctx)
	if err != nil {
		return database.State{}, err
	}
	c, err := s.session(ctx)
	if err != nil {
		return database.State{}, err
	}
	defer c.Close()
	if err := c.pauseArchive(ctx); err != nil { // first: a standby that stops receiving asks the archive
		return database.State{}, err
	}
	if f.Settings["primary_conninfo"] != "" {
		if f.Note.Inherits = true; f.Settings["archive_mode"] != "off" {
			if err := s.data().WriteNote(f.Note); err != nil {
				return database.State{}, err
			}
		}
		if err := c.alter(ctx, autoconf.Set("primary_conninfo", ""), autoconf.Set("primary_slot_name", "")); err != nil {
			return database.State{}, err
		}
	}
	f, err = c.settle(ctx, func(f replstate.Facts) bool { return f.Receiver == nil })
	if !errors.Is(err, errRestoreHangs) {
		return f.State(), err
	}
	if err := s.restartWithoutArchive(ctx); err != nil {
		return database.State{}, err
	}
	return s.Complete(ctx)
}

// settle waits until a standby has applied all that it has, and something else is so. Neither a
// pause nor a reader may keep it from that. A delay may, while the standby has a source.
func (c *session) settle(ctx context.Context, also func(replstate.Facts) bool) (f replstate.Facts, err error) {
	defer func() { err = errors.Join(err, c.restoreDelay(ctx)) }()
	var restore replstate.RestoreWatch
	err = poll.Until(ctx, func() (bool, error) {
		if f, err = c.facts(ctx); err != nil {
			return true, err
		}
		switch {
		case f.Settled() && also(f):
			return c.staysAt(ctx, f)
		case restore.Hangs(time.Now(), f):
			return true, errRestoreHangs
		case f.Server["paused"] == "t":
			err = c.resume(ctx, f)
		case f.AwaitsDelay() && f.Follows().IsValid():
			return true, errDelayed
		case f.Settings["recovery_min_apply_delay"] != "0" && !(f.Delayed() && f.Follows().IsValid()):
			err = c.suspendDelay(ctx)
		case f.Activity["blocked"] == "t":
			err = c.endReaders(ctx)
		case f.IdlesShort():
			c.s.torn.SearchAgain(ctx, c, c.s.kernel(), f)
		}
		return err != nil, errors.Join(err, fmt.Errorf("the standby is still replaying WAL, and is at %s of %s", f.Server["at"], f.Server["received"]))
	})
	return f, err
}

// staysAt reports whether the facts have the place at which a standby without a receiver came to
// rest. They read the place first, and the standby may have applied more before they saw it rest.
func (c *session) staysAt(ctx context.Context, f replstate.Facts) (bool, error) {
	if f.Receiver != nil {
		return true, nil
	}
	r, err := c.Row(ctx, "SELECT pg_last_wal_receive_lsn() AS received, pg_last_wal_replay_lsn() AS at")
	return err != nil || r["at"] == f.Server["at"] && r["received"] == f.Server["received"], err
}

// Open implements [database.Server]. A promotion can't be taken back: the server opens when it is
// ready, even if nobody waits for it any more. So a server that doesn't open in time is killed.
func (s *Server) Open(ctx context.Context, wait bool) error {
	s.exchange().ShareLostAndFound() // the former writer's rewind reads these directories
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	f, err := c.factsAtRest(ctx)
	if err != nil {
		return err
	}
	if f.Standby() && (f.Receiver != nil || !f.Settled()) {
		return fmt.Errorf("the standby is still streaming, or has only replayed up to %s of %s", f.Server["at"], f.Server["received"])
	}
	n, fill := f.Note.Unpaired(), func() error { return nil }
	if f.Standby() {
		fill = c.meetArchive(ctx, f, &n)
	}
	if err := s.data().WriteNote(n); err != nil {
		return err
	}
	var names []string
	switch {
	case wait && !f.Standby() && f.Awaited() != nil: // the partner goes on answering
		names = f.Awaited()
	case wait:
		names = []string{standbys.Nobody}
	}
	if line, err := s.autoconf().LineFor("default_transaction_read_only"); err != nil || line != "" {
		if err := c.Do(ctx, "ALTER SYSTEM RESET default_transaction_read_only"); err != nil {
			return err
		}
	}
	if err := c.waitFor(ctx, names...); err != nil {
		return err
	}
	if wait {
		err = c.insist(ctx)
	}
	if err != nil || !f.Standby() {
		return err
	}
	if _, err := slots.Reserve(ctx, c, slots.Away); err != nil {
		s.o.Log.Warn("no replication slot for the previous primary; it may need a rebuild", "err", err)
	}
	if err := c.promote(ctx); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		return errors.Join(fmt.Errorf("the promotion did not finish, so the server was killed: %w", err), s.Kill(ctx))
	}
	if err := errors.Join(fill(), c.resumeArchive(ctx)); err != nil {
		s.o.Log.Warn("the server was promoted, but its restore_command is still off", "err", err)
	}
	s.checkpoint()
	return s.lowerLimits(ctx, wait)
}

// meetArchive prepares a promotion for the archive, and notes what this server archives. The
// function it returns is that of [logs.skipTimelines]. A failure keeps no server from opening.
func (c *session) meetArchive(ctx context.Context, f replstate.Facts, n *datadir.Note) (fill func() error) {
	fill = func() error { return nil }
	if f.Settings["archive_mode"] == "off" && f.Settings["restore_command"] == "" {
		return fill
	}
	l, err := c.s.ownLog(ctx, c, f)
	if err == nil {
		fill, err = l.skipTimelines(ctx)
	}
	if n.Inherits {
		if n.Inherits, n.Archives = false, 0; err == nil {
			n.Archives, err = l.inherit(ctx)
		}
	}
	if err != nil {
		c.s.o.Log.Warn("the previous primary's unarchived WAL files are left to that server", "err", err)
	}
	return fill
}

func (c *session) promote(ctx context.Context) error {
	if err := c.Do(ctx, "SELECT pg_promote(false)"); err != nil {
		return err
	}
	return poll.Until(ctx, func() (bool, error) {
		r, err := c.Row(ctx, "SELECT pg_is_in_recovery() AS standby")
		return err != nil || r["standby"] == "f", err
	})
}

// switchIfArchived ends the present file of the log, on a server that has an archive.
const switchIfArchived = "SELECT pg_switch_wal() WHERE current_setting('archive_mode') <> 'off'"

// pairFirst is how long [Server.checkpoint] waits for a pairing. Commits can't begin to wait for a
// partner while it runs, and it may write all of the server's buffers.
const pairFirst = 2 * time.Second

// checkpoint has the server note its new timeline soon. A former writer can't be rewound before.
//
// It also ends the file in which the timeline began. Another promotion within that file would rename
// it to .partial, and no standby or backup from an earlier timeline could stream past it.
func (s *Server) checkpoint() {
	s.tending.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, time.Hour)
		defer cancel()
		c, err := s.connect(ctx, "postgres")
		if err == nil {
			defer c.Drop()
			err = c.Do(ctx, switchIfArchived)
			poll.Briefly(ctx, pairFirst, func() (bool, error) { return s.data().Note().With != "", nil })
			err = errors.Join(err, c.Do(ctx, "CHECKPOINT"))
		}
		if err != nil {
			s.o.Log.Debug("no checkpoint after the promotion", "err", err)
		}
	})
}

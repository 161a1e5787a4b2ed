package postgresql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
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
	if f.set["primary_conninfo"] != "" {
		if err := c.reload(ctx, "ALTER SYSTEM SET primary_conninfo = ''", "ALTER SYSTEM SET primary_slot_name = ''"); err != nil {
			return database.State{}, err
		}
	}
	if err := c.pauseArchive(ctx); err != nil { // a slow restore_command never rests; Open brings it back
		return database.State{}, err
	}
	f, err = c.settle(ctx, func(f facts) bool { return f.receiver == nil })
	return f.state(), err
}

// settle waits until a standby has applied all that it has, and something else is so. Nobody may
// keep it from that: neither who paused it, nor a reader.
func (c *session) settle(ctx context.Context, also func(facts) bool) (f facts, err error) {
	err = until(ctx, func() (bool, error) {
		if f, err = c.facts(ctx); err != nil {
			return true, err
		}
		if f.settled() && also(f) {
			return true, nil
		}
		if f.row["paused"] == "t" {
			err = c.resume(ctx, f)
		}
		if delay := f.set["recovery_min_apply_delay"]; err == nil && delay != "0" {
			err = c.reload(ctx, "ALTER SYSTEM SET recovery_min_apply_delay = 0")
		}
		if err == nil {
			err = c.do(ctx, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()
				AND EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup' AND `+inConflict+`)`)
		}
		return err != nil, errors.Join(err, fmt.Errorf("the standby still applies what it has, and is at %s of %s", f.row["at"], f.row["received"]))
	})
	return f, err
}

// Open implements [database.Server]. A promotion can't be taken back: the server opens when it is
// ready, even if nobody waits for it any more. So a server that doesn't open in time is killed.
func (s *Server) Open(ctx context.Context, wait bool) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	f, err := c.factsAtRest(ctx)
	if err != nil {
		return err
	}
	if f.standby() && (f.receiver != nil || !f.settled()) {
		return fmt.Errorf("the standby still receives, or has applied %s of %s", f.row["at"], f.row["received"])
	}
	if err := s.writeNote(f.note.unpaired()); err != nil {
		return err
	}
	var names []string
	switch {
	case wait && !f.standby() && f.awaited() != nil: // the partner goes on answering
		names = f.awaited()
	case wait:
		names = []string{nobody}
	}
	if err := c.resumeArchive(ctx); err != nil { // the archive knows which timelines are taken
		return err
	}
	if err := c.do(ctx, "ALTER SYSTEM RESET default_transaction_read_only"); err != nil {
		return err
	}
	if err := c.waitFor(ctx, names...); err != nil {
		return err
	}
	if wait {
		err = c.insist(ctx)
	}
	if err != nil || !f.standby() {
		return err
	}
	if _, err := c.reserve(ctx, awaySlot); err != nil {
		s.o.Log.Warn("no replication slot for the former writer; it may need a new copy", "err", err)
	}
	if err := c.promote(ctx); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		return errors.Join(fmt.Errorf("the server didn't open, so it was killed: %w", err), s.Kill(ctx))
	}
	s.checkpoint()
	return s.lowerLimits(ctx, wait)
}

func (c *session) promote(ctx context.Context) error {
	if err := c.do(ctx, "SELECT pg_promote(false)"); err != nil {
		return err
	}
	return until(ctx, func() (bool, error) {
		r, err := c.row(ctx, "SELECT pg_is_in_recovery() AS standby")
		return err != nil || r["standby"] == "f", err
	})
}

// checkpoint has the server note its new timeline soon. A former writer can't be rewound before.
func (s *Server) checkpoint() {
	s.tending.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, time.Hour)
		defer cancel()
		c, err := s.connect(ctx, "postgres")
		if err == nil {
			defer c.drop()
			err = c.do(ctx, "CHECKPOINT")
		}
		if err != nil {
			s.o.Log.Debug("no checkpoint after the server opened", "err", err)
		}
	})
}

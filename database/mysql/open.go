package mysql

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
)

// Complete implements [database.Server].
func (s *Server) Complete(ctx context.Context) (state database.State, err error) {
	err = s.with(ctx, func(c session, before facts) error {
		if !before.on("read_only") {
			if err := s.Close(ctx, false); err != nil {
				return err
			}
		}
		if before.replica != nil {
			if err := s.host.TakeOver(ctx, c.Session, openingLocked, func() error { return s.applyAll(ctx, c) }); err != nil {
				return err
			}
		}
		after, err := s.facts(ctx, c)
		if err != nil {
			return err
		}
		if after.life() != before.life() {
			return errors.New("the replica may have lost its relay log: it was restarted or reconfigured during the promotion")
		}
		state = after.state()
		return nil
	})
	return state, err
}

// Open implements [database.Server].
func (s *Server) Open(ctx context.Context, wait bool) error {
	return s.with(ctx, func(c session, f facts) error {
		if err := c.mayOpen(ctx, f); err != nil {
			return err
		}
		if f.replica != nil {
			if err := c.stopReplica(ctx); err != nil {
				return err
			}
			if err := c.Exec(ctx, "RESET REPLICA ALL FOR CHANNEL ''"); err != nil {
				return err
			}
		}
		s.noteIndex(f)
		if err := s.noteOpened(f); err != nil {
			return err
		}
		if f.on("read_only") {
			if err := s.resumeEvents(ctx, c); err != nil {
				return err
			}
		}
		if err := s.wait(ctx, wait); err != nil {
			return err
		}
		return c.Exec(ctx, "SET GLOBAL read_only = OFF")
	})
}

// mayOpen refuses a replica that has something to receive or to apply.
func (c session) mayOpen(ctx context.Context, f facts) error {
	if f.replica == nil {
		return nil
	}
	if f.replica["replica_io_running"] != "No" {
		return fmt.Errorf("the server is still replicating from %s", f.source())
	}
	left, err := c.unapplied(ctx, f.replica)
	if left != "" {
		return fmt.Errorf("the replica hasn't applied %s yet", left)
	}
	return err
}

// resumeEvents enables the scheduled events that ran on the former writer. That is a write, so it
// comes before commits begin to wait, while only administrators can write.
func (s *Server) resumeEvents(ctx context.Context, c session) error {
	if err := c.Exec(ctx, "SET GLOBAL super_read_only = OFF"); err != nil {
		return err
	}
	scheduler, err := c.EnableEvents(ctx)
	if scheduler {
		err = errors.Join(err, c.Exec(ctx, "SET GLOBAL event_scheduler = ON"))
	}
	if err != nil {
		s.o.Log.Warn("scheduled events of the previous primary are disabled; enable them with ALTER EVENT ... ENABLE", "err", err)
	}
	return nil
}

// Reopen implements [database.Server].
func (s *Server) Reopen(ctx context.Context) error {
	return s.with(ctx, func(c session, f facts) error {
		s.mu.Lock()
		closed := s.closed
		s.closed = local.Process{}
		s.mu.Unlock()
		switch {
		case !f.on("read_only"):
			return nil
		case closed != f.process || f.replica != nil:
			return errors.New("the server was restarted or became a replica after it was demoted")
		}
		return c.Exec(ctx, "SET GLOBAL read_only = OFF")
	})
}

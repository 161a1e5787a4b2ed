package mysql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// nearTime is how far behind a partner may be when commits begin to wait for it.
const nearTime = time.Second

// Pair implements [database.Server]. The proof is a write of its own that the partner has received.
// Switching the wait on is not enough: a commit that is half done at that moment doesn't wait.
func (s *Server) Pair(ctx context.Context, partner database.Peer) error {
	return s.with(ctx, func(c session, f facts) error {
		there, err := s.remote(ctx, c, partner)
		if err != nil {
			return err
		}
		defer there.Close()
		if err := s.pair(ctx, c, there, f, partner); err != nil {
			return fmt.Errorf("standby %s: %w", partner.Node, err)
		}
		s.events.Expire() // the partner is to know them at once
		return nil
	})
}

func (s *Server) pair(ctx context.Context, c, there session, f facts, partner database.Peer) error {
	err := mysqlbase.Until(ctx, func() (bool, error) {
		if done, err := s.acknowledgesAlone(ctx, c, there, f, partner); err != nil {
			return done, err
		}
		began := time.Now()
		if err := c.awaitReceived(ctx, there); err != nil {
			return true, err
		}
		if time.Since(began) > nearTime {
			return false, errors.New("replication is still far behind")
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	if err := s.wait(ctx, true); err != nil {
		return err
	}
	if err := s.mark(ctx); err != nil {
		return fmt.Errorf("test write for synchronous replication: %w", err)
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		if done, err := s.acknowledgesAlone(ctx, c, there, f, partner); err != nil {
			return done, err
		}
		began := time.Now()
		err := c.awaitReceived(ctx, there)
		if err == nil {
			s.doubt.settle(began)
		}
		return true, err
	})
}

// acknowledgesAlone fails unless the partner receives from this server, and no other replica
// acknowledges. It sends those away, and returns false with an error that may pass.
func (s *Server) acknowledgesAlone(ctx context.Context, c, there session, f facts, partner database.Peer) (bool, error) {
	if err := s.identify(ctx, c, there, partner); err != nil {
		return !errors.Is(err, errNotReceiving) && !errors.Is(err, errNotAcknowledging), err
	}
	acks, err := c.acknowledgers(ctx)
	strangers := s.roll.call(acks, []database.Peer{partner}).strangers
	if err != nil || len(strangers) == 0 {
		return true, err
	}
	if len(s.roll.entitled()) > 0 {
		if err := s.dismiss(ctx, c, f, strangers); err != nil {
			return true, err
		}
	}
	return false, fmt.Errorf("%s acknowledges commits, but only the synchronous standby may: turn rpl_semi_sync_replica_enabled off there", strangers[0])
}

// awaitReceived returns when a replica has received all that is logged here now.
func (c session) awaitReceived(ctx context.Context, there session) error {
	written, err := c.logged(ctx)
	if err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, _, err := there.replica(ctx)
		if err != nil {
			return true, err
		}
		left, err := c.lacking(ctx, written, r["retrieved_gtid_set"], r["executed_gtid_set"])
		if err != nil || left == "" {
			return true, err
		}
		return false, fmt.Errorf("the replica hasn't received %s", left)
	})
}

// mark commits a row, which waits for the partner like any other.
func (s *Server) mark(ctx context.Context) error {
	c, err := s.host.Lasting(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.BeginMarker(ctx); err != nil {
		return err
	}
	return c.Exec(ctx, "COMMIT")
}

const waitOff = "SET GLOBAL rpl_semi_sync_source_enabled = OFF"

// wait makes commits wait for a replica as long as it takes, or not at all. Switching it off
// acknowledges those that wait.
func (s *Server) wait(ctx context.Context, on bool) error {
	if !on {
		_, err := mysqlbase.Once(ctx, s.host.Switch, waitOff)
		return err
	}
	statement := "SET"
	for _, r := range waitRules {
		statement += " GLOBAL " + r.name + " = " + r.want + ","
	}
	if _, err := mysqlbase.Once(ctx, s.host.Switch, statement+" GLOBAL rpl_semi_sync_source_enabled = ON"); err != nil {
		return err
	}
	status, err := mysqlbase.Once(ctx, s.host.Switch, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_status'")
	if status["value"] == "OFF" { // after a time-out, only a change of this variable has commits wait again
		_, err = mysqlbase.Once(ctx, s.host.Switch, "SET GLOBAL rpl_semi_sync_source_wait_no_replica = OFF, GLOBAL rpl_semi_sync_source_wait_no_replica = ON")
	}
	return err
}

// Unpair implements [database.Server].
func (s *Server) Unpair(ctx context.Context) error { return s.wait(ctx, false) }

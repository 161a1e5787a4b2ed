package mysql

import (
	"cmp"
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
		if err := s.pair(ctx, c, there, f.set["server_uuid"]); err != nil {
			return fmt.Errorf("partner %s: %w", partner.Node, err)
		}
		s.events.Expire() // the partner is to know them at once
		return nil
	})
}

func (s *Server) pair(ctx context.Context, c, there session, uuid string) error {
	err := mysqlbase.Until(ctx, func() (bool, error) {
		if done, err := c.acknowledgesAlone(ctx, there, uuid); err != nil {
			return done, err
		}
		began := time.Now()
		if err := c.awaitReceived(ctx, there); err != nil {
			return true, err
		}
		if time.Since(began) > nearTime {
			return false, errors.New("it is still far behind")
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
		return fmt.Errorf("write that proves it complete: %w", err)
	}
	if err := c.awaitReceived(ctx, there); err != nil {
		return err
	}
	_, err = c.acknowledgesAlone(ctx, there, uuid)
	return err
}

// acknowledgesAlone fails unless the partner receives from this server, and no other replica
// acknowledges. It returns false with an error that may pass.
func (c session) acknowledgesAlone(ctx context.Context, there session, uuid string) (bool, error) {
	r, _, err1 := there.replica(ctx)
	theirs, err2 := there.counts(ctx)
	all, err3 := c.answering(ctx)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return true, err
	}
	switch n := len(all); {
	case r["replica_io_running"] != "Yes" || r["source_uuid"] != uuid:
		return false, fmt.Errorf("it doesn't receive from this server: %s", cmp.Or(r["last_io_error"], "not connected"))
	case theirs["rpl_semi_sync_replica_status"] != "ON":
		return false, errors.New("it doesn't acknowledge: semi-synchronous replication is off there")
	case n != 1:
		return false, fmt.Errorf("%d replicas acknowledge commits, and only the partner may: switch rpl_semi_sync_replica_enabled off on all others", n)
	}
	return true, nil
}

// awaitReceived returns when a replica has received all that is committed here now.
func (c session) awaitReceived(ctx context.Context, there session) error {
	written, err := c.executed(ctx)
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
		return false, fmt.Errorf("it hasn't received %s", left)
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

// nudge releases commits whose acknowledgement was lost with a connection. The partner doesn't
// repeat it when it reconnects, but its answer to one more write counts for all before.
func (s *Server) nudge(ctx context.Context) ([]database.Problem, error) {
	ctx, cancel := mysqlbase.Soon(ctx, 5*time.Second)
	defer cancel()
	return nil, s.mark(ctx)
}

// wait makes commits wait for a replica as long as it takes, or not at all. Switching it off
// acknowledges those that wait. Both go over the kept connection, so neither overtakes the other.
func (s *Server) wait(ctx context.Context, on bool) error {
	statement := "SET GLOBAL rpl_semi_sync_source_enabled = OFF"
	if on {
		statement = "SET GLOBAL rpl_semi_sync_source_timeout = " + mysqlbase.WaitForever + `, GLOBAL rpl_semi_sync_source_wait_point = AFTER_SYNC,
			GLOBAL rpl_semi_sync_source_wait_no_replica = ON, GLOBAL rpl_semi_sync_source_wait_for_replica_count = 1, GLOBAL rpl_semi_sync_source_enabled = ON`
	}
	_, err := s.kept.query(ctx, statement)
	return err
}

// Unpair implements [database.Server].
func (s *Server) Unpair(ctx context.Context) error { return s.wait(ctx, false) }

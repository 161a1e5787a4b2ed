package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// reserve is how much of its time [Server.Close] keeps to kill the server.
const reserve = time.Second

// Close implements [database.Server]. A standby is closed already; any other server is stopped.
func (s *Server) Close(ctx context.Context, patient bool) error {
	if !s.runs() && !listens(s.socket()) {
		return nil
	}
	polite, cancel := context.WithTimeout(ctx, politeTime(ctx))
	defer cancel()
	err := s.closePolitely(polite, patient)
	if err == nil || patient || errors.Is(ctx.Err(), context.Canceled) { // a caller that cancels wants no kill
		return err
	}
	s.o.Log.Warn("the server can't be closed, so it is killed", "why", err)
	if err := s.Kill(ctx); err != nil {
		return fmt.Errorf("it may still accept writes: %w", err)
	}
	return nil
}

// politeTime is what is left but for the reserve, and 10 s where there is no limit.
func politeTime(ctx context.Context) time.Duration {
	deadline, limited := ctx.Deadline()
	if !limited {
		return 10 * time.Second
	}
	left := time.Until(deadline)
	return max(left-reserve, left/2)
}

func (s *Server) closePolitely(ctx context.Context, patient bool) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	if _, err := os.Stat(s.file("promote")); f.standby() && err != nil { // with that file it is about to open
		return nil
	}
	if patient && !f.standby() {
		if err := c.calm(ctx); err != nil {
			return err
		}
	}
	return s.stop(ctx)
}

// calm lets writes that have begun end, while new ones are refused to all who don't insist.
func (c *session) calm(ctx context.Context) error {
	// The server writes all out when it stops. The more is written before, the shorter that takes.
	if err := c.reload(ctx, "CHECKPOINT", "ALTER SYSTEM SET default_transaction_read_only = on"); err != nil {
		return err
	}
	return until(ctx, func() (bool, error) {
		busy, err := c.row(ctx, `SELECT count(*) AS n FROM pg_stat_activity WHERE backend_type = 'client backend' AND backend_xid IS NOT NULL
			AND application_name <> '`+heartbeatSession+`' AND pid <> pg_backend_pid() AND (state = 'active' OR state_change > clock_timestamp() - interval '1 second')`)
		switch {
		case ctx.Err() != nil:
			return true, fmt.Errorf("writes that have begun don't end: %w", context.Cause(ctx))
		case err != nil || busy["n"] == "0":
			return true, err
		}
		return false, fmt.Errorf("writes that have begun don't end: %s", busy["n"])
	})
}

// Reopen implements [database.Server]. A server that has begun to stop can't be kept from it.
func (s *Server) Reopen(ctx context.Context) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	if f.standby() {
		return errors.New("the server was started anew since it was closed")
	}
	return c.reload(ctx, "ALTER SYSTEM RESET default_transaction_read_only")
}

package mysql

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/mysqlbase"
)

var errWaits = errors.New("commits are waiting for a semi-sync acknowledgement, and no replica is responding")

// heartbeatGrace is how long a server that closes waits for the partner's answer to a heartbeat.
const heartbeatGrace = 100 * time.Millisecond

// Close implements [database.Server]. A server on which a client's commit waits in vain must be
// killed: super_read_only waits for the commit, and KILL only disconnects its client.
func (s *Server) Close(ctx context.Context, patient bool) error {
	if s.host.Gone() {
		return nil
	}
	return s.host.CloseOrKill(ctx, patient, s.closePolitely)
}

func (s *Server) closePolitely(ctx context.Context, patient bool) error {
	return s.with(ctx, func(c session, f facts) error {
		f, err := s.beginClosing(ctx, c, f)
		if err != nil {
			return err
		}
		var commits progress
		commits.stuck(time.Now(), f)
		cutOff := func() error {
			f, err := s.clearHeartbeat(ctx, c, heartbeatGrace)
			if err != nil {
				return err
			}
			if commits.stuck(time.Now(), f) {
				return errWaits
			}
			return s.disconnect(ctx, c, f)
		}
		if err := c.ReadOnly(ctx, "super_read_only", patient, cutOff); err != nil {
			return err
		}
		return cutOff() // so that clients connect again, to the next writer
	})
}

// beginClosing notes what Reopen must take back, and ends a heartbeat that waits.
func (s *Server) beginClosing(ctx context.Context, c session, f facts) (facts, error) {
	if !f.on("read_only") {
		s.mu.Lock()
		s.closed = f.process
		s.mu.Unlock()
	}
	f, err := s.clearHeartbeat(ctx, c, heartbeatGrace)
	if err == nil && f.stranded() {
		err = errWaits
	}
	return f, err
}

// disconnect ends the sessions of all clients.
func (s *Server) disconnect(ctx context.Context, c session, f facts) error {
	for _, t := range f.threads {
		switch {
		case t["user"] == "system user" || t["user"] == mysqlbase.Account || s.host.Owns(t["id"], f.process):
		case t["command"] == "Daemon" || t["command"] == "Killed" || strings.HasPrefix(t["command"], "Binlog Dump"):
		default:
			if err := c.kill(ctx, t["id"]); err != nil {
				return err
			}
		}
	}
	return nil
}

// AwaitExit implements [database.ExitWatcher].
func (s *Server) AwaitExit(ctx context.Context) error { return s.host.Find().AwaitExit(ctx) }

// Kill implements [database.Server].
func (s *Server) Kill(ctx context.Context) error { return s.host.Kill(ctx) }

// PrepareStop makes an orderly stop safe, which would otherwise acknowledge the commits that wait
// for a replica. It closes the server, or kills it. Clients stay locked out until the next start,
// even if the daemon opens the server again before it stops.
func (s *Server) PrepareStop(ctx context.Context) error {
	if s.host.Gone() {
		return nil
	}
	return s.host.CloseOrKill(ctx, false, func(ctx context.Context, patient bool) error {
		// Closing comes first: offline_mode also disconnects the partner, which commits may need.
		if err := s.closePolitely(ctx, patient); err != nil {
			return err
		}
		if _, err := mysqlbase.Once(ctx, s.host.Switch, "SET GLOBAL offline_mode = ON"); err != nil {
			return err
		}
		return s.closePolitely(ctx, patient)
	})
}

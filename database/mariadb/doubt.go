package mariadb

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// slips count how often commits have ended without an answer, in one life of the server's process.
// KILL does that to a commit and to its whole group, and so does a wait that is off for a moment.
type slips struct{ commits, times int }

func (f facts) slips() slips {
	return slips{f.count("rpl_semi_sync_master_no_tx"), f.count("rpl_semi_sync_master_no_times")}
}

// doubt is what the partner has confirmed of the commits that may have ended without it.
type doubt struct {
	process   process
	slips     slips // when the partner last had everything
	strangers int   // how often a stranger was seen to acknowledge
	confirmed int   // that number, when the partner last had everything
	answers   int   // the server's count of acknowledgements at the last look
}

// doubtOf starts anew with each process. It is called with the lock.
func (s *Server) doubtOf(f facts) *doubt {
	if s.doubt.process != f.process {
		s.doubt = doubt{process: f.process}
	}
	return &s.doubt
}

// slipped reports whether the partner may lack a commit that slipped. It is called with the lock.
func (s *Server) slipped(f facts) bool { return f.slips() != s.doubtOf(f).slips }

// unconfirmed says why the partner may lack a commit that has ended, or "". It is called with the lock.
func (s *Server) unconfirmed(f facts) string {
	switch d := s.doubtOf(f); {
	case !f.waits():
		return ""
	case d.strangers != d.confirmed:
		return "another replica has acknowledged commits, and the synchronous standby hasn't confirmed them yet"
	case s.slipped(f):
		return "a commit's semi-sync wait was interrupted (by KILL QUERY or a client timeout), and the synchronous standby hasn't confirmed that commit yet"
	}
	return ""
}

// silent reports whether no answers come although a replica is connected: the connection of one
// whose machine lost its power stays for minutes. Commits that are killed don't wait for long, so
// after those only a new answer counts. It is called with the lock.
func (s *Server) silent(f facts) bool {
	return f.stuck() || f.waits() && s.slipped(f) && f.count("rpl_semi_sync_master_get_ack") == s.doubtOf(f).answers
}

func (s *Server) doubtStranger(f facts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.doubtOf(f).strangers++
}

// doubtSoFar returns a function that lays to rest all doubt up to some facts.
func (s *Server) doubtSoFar(f facts) (confirmed func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	strangers := s.doubtOf(f).strangers
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.doubt.process == f.process {
			s.doubt.slips, s.doubt.confirmed = f.slips(), strangers
		}
	}
}

// confirm waits until the partner says that it has received everything written so far.
func (s *Server) confirm(ctx context.Context, f facts, partner database.Peer) error {
	confirmed := s.doubtSoFar(f)
	now, there, err := s.dial(ctx, partner)
	if err != nil {
		return err
	}
	defer there.Close()
	written, err := parsePosition(now.set["gtid_binlog_pos"])
	if err == nil {
		err = there.awaitReceived(ctx, written)
	}
	if err != nil {
		return fmt.Errorf("synchronous standby %s hasn't confirmed receipt of %s: %w", partner.Node, written, err)
	}
	confirmed()
	return nil
}

// dial reads this server's facts, and then connects to a member. It holds no connection to this
// server while that takes.
func (s *Server) dial(ctx context.Context, member database.Peer) (facts, *session, error) {
	f, password, err := s.factsAndPassword(ctx)
	if err != nil {
		return f, nil, err
	}
	there, err := s.wrap(s.host.LogIn(ctx, password, member))
	return f, there, err
}

// awaitReceived waits until a replica has received the log up to a position.
func (c *session) awaitReceived(ctx context.Context, at position) error {
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, err := c.replica(ctx)
		received, _ := parsePosition(r["gtid_io_pos"])
		return received.reaches(at) || err != nil, err
	})
}

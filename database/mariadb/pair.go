package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// Pair implements [database.Server]. The proof is a write of its own, which the partner says it has
// received: with that it has all that was committed before. To switch the wait on proves nothing
// about what was on its way.
func (s *Server) Pair(ctx context.Context, partner database.Peer) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	there, err := s.remote(ctx, c, partner)
	if err != nil {
		return err
	}
	defer there.Close()
	s.mu.Lock()
	members := append(slices.DeleteFunc(s.members(), func(p database.Peer) bool { return p == partner }), partner)
	s.mu.Unlock()
	err = mysqlbase.Until(ctx, func() (bool, error) {
		alone, err := c.answersAlone(ctx, there, partner)
		if err == nil || errors.Is(err, errOthersAnswer) {
			if failed := s.callRoll(ctx, members, true); failed != nil {
				return false, errors.Join(err, failed)
			}
		}
		return alone, err
	})
	if err != nil {
		return err
	}
	if err := c.near(ctx, there, partner); err != nil {
		return err
	}
	if err := c.awaitOwn(ctx, there, partner); err != nil {
		return err
	}
	if err := s.wait(ctx, true); err != nil {
		return err
	}
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	confirmed := s.doubtSoFar(f)
	marker, err := s.mark(ctx, func() error {
		_, err := c.releaseFirst(ctx, there, partner)
		return err
	})
	if err != nil {
		return err
	}
	if err := there.awaitReceived(ctx, marker); err != nil {
		return fmt.Errorf("standby %s hasn't received the test write: %w", partner.Node, err)
	}
	if _, err := c.answersAlone(ctx, there, partner); err != nil {
		return err
	}
	confirmed()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.partner = &partner
	s.tending.noted = time.Time{} // the partner is to know at once
	return nil
}

// nearTime is how far behind a partner may be when commits begin to wait for it: that is how long
// they do, once.
const nearTime = time.Second

// near returns when the partner receives within that time what was written here.
func (c *session) near(ctx context.Context, there *session, partner database.Peer) error {
	return mysqlbase.Until(ctx, func() (bool, error) {
		row, err := c.Row(ctx, "SELECT @@global.gtid_binlog_pos AS at")
		if err != nil {
			return true, err
		}
		written, err := parsePosition(row["at"])
		if err != nil {
			return true, err
		}
		brief, cancel := mysqlbase.Soon(ctx, nearTime)
		defer cancel()
		var received position
		err = mysqlbase.Until(brief, func() (bool, error) {
			r, err := there.replica(ctx)
			received, _ = parsePosition(r["gtid_io_pos"])
			return err != nil || received.reaches(written), err
		})
		if err != nil && brief.Err() != nil {
			return false, fmt.Errorf("standby %s is still far behind (received %s, primary at %s)", partner.Node, cmp.Or(fmt.Sprint(received), "nothing"), written)
		}
		return true, err
	})
}

// wait has commits wait for a replica, as long as it takes, or not. Not: those that wait now end,
// acknowledged.
func (s *Server) wait(ctx context.Context, on bool) error {
	c, err := s.host.Switch(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if !on {
		return c.Exec(ctx, "SET GLOBAL rpl_semi_sync_master_enabled = OFF")
	}
	return c.Do(ctx, "SET GLOBAL rpl_semi_sync_master_timeout = "+mysqlbase.WaitForever, "SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC",
		"SET GLOBAL rpl_semi_sync_master_wait_no_slave = ON", "SET GLOBAL rpl_semi_sync_master_enabled = ON")
}

var errOthersAnswer = errors.New("turn rpl_semi_sync_slave_enabled off on the other replicas")

// answersAlone reports whether the partner is connected to this server, and is the only one that
// acknowledges.
func (c *session) answersAlone(ctx context.Context, there *session, partner database.Peer) (bool, error) {
	r, err := there.replica(ctx)
	if err != nil {
		return true, err
	}
	self, err := c.Row(ctx, `SELECT @@global.server_id AS id, (SELECT variable_value FROM information_schema.global_status
		WHERE variable_name = 'Rpl_semi_sync_master_clients') AS clients`)
	if err != nil {
		return true, err
	}
	answers, err := there.Row(ctx, "SELECT variable_value AS status FROM information_schema.global_status WHERE variable_name = 'Rpl_semi_sync_slave_status'")
	if err != nil {
		return true, err
	}
	n, _ := strconv.Atoi(self["clients"])
	switch {
	case r["slave_io_running"] != "Yes" || r["master_server_id"] != self["id"]:
		return false, fmt.Errorf("standby %s isn't replicating from the primary: %s", partner.Node, r["last_io_error"])
	case answers["status"] != "ON":
		return false, fmt.Errorf("standby %s doesn't acknowledge commits: semi-synchronous replication is off there", partner.Node)
	case n == 0:
		return false, fmt.Errorf("standby %s isn't connected yet", partner.Node)
	case n > 1:
		return false, fmt.Errorf("%d replicas acknowledge commits, but only the synchronous standby %s may: %w", n, partner.Node, errOthersAnswer)
	}
	return true, nil
}

// mark writes a row, and returns its transaction when the partner has acknowledged it. Given up,
// the write goes on waiting in the server: to end it there would keep it on this server alone.
// Meanwhile it calls release every now and then.
func (s *Server) mark(ctx context.Context, release func() error) (position, error) {
	c, err := s.forWriting(ctx, s.host.Lasting)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	err = c.BeginMarker(ctx)
	if err == nil {
		err = meanwhile(stuckAfter, release, func() error { return c.Exec(ctx, "COMMIT") })
	}
	if err != nil {
		return nil, fmt.Errorf("test write for synchronous replication: %w", err)
	}
	row, err := c.Row(ctx, "SELECT @@last_gtid AS at")
	if err != nil {
		return nil, err
	}
	at, err := parsePosition(row["at"])
	if err == nil && len(at) == 0 {
		err = errors.New("the test write for synchronous replication isn't in the binary log")
	}
	return at, err
}

// meanwhile does something, and something else every now and then until that is done.
func meanwhile(every time.Duration, other, do func() error) error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(every):
			if err := other(); err != nil {
				return errors.Join(err, <-done)
			}
		}
	}
}

// Unpair implements [database.Server].
func (s *Server) Unpair(ctx context.Context) error {
	if err := s.wait(ctx, false); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.partner = nil
	return nil
}

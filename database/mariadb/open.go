package mariadb

import (
	"context"
	"errors"
	"fmt"
)

// Open implements [database.Server]. The settings of the replica go last: a server that is asked
// again after it failed half-way still knows what it has.
func (s *Server) Open(ctx context.Context, wait bool) error {
	return s.withFacts(ctx, func(c *session, f facts) error {
		if err := f.mayOpen(); err != nil {
			return err
		}
		if err := s.forgetCrash(); err != nil {
			s.o.Log.Warn("could not remove the crash marker; this server may need a rebuild when it becomes a replica", "err", err)
		}
		s.admitMembers(ctx)
		// Before the wait is on, because to enable an event is a write; and before clients write, so
		// that none runs late.
		events, err := c.EnableEvents(ctx)
		if err != nil {
			s.o.Log.Warn("scheduled events of the previous primary are disabled; enable them with ALTER EVENT ... ENABLE", "err", err)
		}
		if wait && f.timedOut() { // it would wait again only when a replica has caught up
			if err := s.wait(ctx, false); err != nil {
				return err
			}
		}
		if wait || f.set["rpl_semi_sync_master_enabled"] == "ON" {
			if err := s.wait(ctx, wait); err != nil {
				return err
			}
		}
		if f.set["read_only"] != "OFF" {
			if err := c.Exec(ctx, "SET GLOBAL read_only = OFF"); err != nil {
				return err
			}
		}
		if f.replica != nil {
			if err := c.Do(ctx, "STOP SLAVE", "RESET SLAVE ALL"); err != nil {
				return err
			}
		}
		s.allowTending()
		if events && f.set["event_scheduler"] == "OFF" {
			return c.Exec(ctx, "SET GLOBAL event_scheduler = ON")
		}
		return nil
	})
}

// mayOpen refuses a replica that has something to apply or to receive.
func (f facts) mayOpen() error {
	switch {
	case f.set["wsrep_on"] == "ON" || f.inEngineLog():
		return errors.New("solevip can't manage a server that is part of a Galera cluster, or keeps its binary log inside InnoDB")
	case f.replica == nil:
		return nil
	case f.replica["slave_io_running"] != "No":
		return fmt.Errorf("the server is still replicating from %s", f.replica.source())
	case f.replica.left(f.set["gtid_slave_pos"]):
		return fmt.Errorf("the replica is still applying its relay log (applied %s, received %s)", f.set["gtid_slave_pos"], f.replica["gtid_io_pos"])
	}
	return nil
}

// Reopen implements [database.Server].
func (s *Server) Reopen(ctx context.Context) error {
	return s.withFacts(ctx, func(c *session, f facts) error {
		s.mu.Lock()
		closed := s.closed
		s.closed = closing{}
		s.mu.Unlock()
		if f.set["read_only"] != "OFF" {
			if closed.process != f.process || f.replica != nil {
				return errors.New("the server was restarted or became a replica after it was demoted")
			}
			if err := c.Exec(ctx, "SET GLOBAL read_only = OFF"); err != nil {
				return err
			}
		}
		s.allowTending()
		if closed.process == f.process && closed.events {
			return c.Exec(ctx, "SET GLOBAL event_scheduler = ON")
		}
		return nil
	})
}

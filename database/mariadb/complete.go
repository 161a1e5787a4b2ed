package mariadb

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/text/private"
)

// Complete implements [database.Server]. The receiver stops only when the applier is known to work:
// the server throws away what was received when it starts one of them after both were stopped.
func (s *Server) Complete(ctx context.Context) (database.State, error) {
	c, err := s.session(ctx)
	if err != nil {
		return database.State{}, err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return database.State{}, err
	}
	if f.set["read_only"] == "OFF" {
		if err := s.Close(ctx, false); err != nil {
			return database.State{}, err
		}
	}
	if f.replica == nil {
		f, err = c.facts(ctx)
		return s.state(f), err
	}
	life := s.life(f)
	if err := s.host.TakeOver(ctx, c.Session, writesLocked, func() error { return s.applyAll(ctx, c, f) }); err != nil {
		return database.State{}, err
	}
	if f, err = c.facts(ctx); err != nil {
		return database.State{}, err
	}
	if now := s.life(f); now != life {
		return database.State{}, errors.New("the replica lost its relay log: the server or its replication threads were restarted during the promotion")
	}
	return s.state(f), nil
}

// applyAll ends with the receiver stopped and all that it had received applied.
func (s *Server) applyAll(ctx context.Context, c *session, f facts) error {
	receives, applies := f.replica["slave_io_running"] != "No", f.replica["slave_sql_running"] == "Yes"
	if !receives && !applies {
		if f.replica.left(f.set["gtid_slave_pos"]) {
			return fmt.Errorf("both replication threads were stopped before the relay log was applied (applied %s, received %s); MariaDB discards the rest when replication restarts",
				f.set["gtid_slave_pos"], f.replica["gtid_io_pos"])
		}
		return nil
	}
	if f.set["rpl_semi_sync_master_enabled"] == "ON" { // the applier would wait for an answer that never comes
		if err := s.wait(ctx, false); err != nil {
			return err
		}
	}
	if !applies {
		if err := f.takesEverything(); err != nil {
			return err
		}
		if err := c.startApplier(ctx, f); err != nil {
			return err
		}
	}
	// What is there is applied first, so that an applier that fails leaves the receiver running,
	// and with it all that was received.
	if err := c.applied(ctx); err != nil || !receives {
		return err
	}
	if err := c.stopReceiver(ctx, f); err != nil {
		return err
	}
	return c.applied(ctx)
}

// callTime is how long a receiver that stops may try to reach its source.
const callTime = 50 * time.Millisecond

// stopReceiver doesn't wait for a source that is dead. A receiver that acknowledges connects to its
// source once more, only to end its session there, and gives up after a whole second at the earliest.
// A source that lives ends that session by itself, at its next heartbeat.
func (c *session) stopReceiver(ctx context.Context, f facts) error {
	abort := func() error {
		if err := f.process.Disconnect(f.replica.source()); err != nil {
			c.s.o.Log.Debug("could not interrupt the I/O thread's connection to the previous primary", "err", err)
		}
		return nil
	}
	return meanwhile(callTime, abort, func() error {
		return c.Do(ctx, "SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1", "STOP SLAVE IO_THREAD")
	})
}

// applied waits until all that was received is applied. Positions say so; a thread that "has read
// all relay log" may have handed it to others that still work.
func (c *session) applied(ctx context.Context) error {
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, err := c.replica(ctx)
		if err != nil {
			return true, err
		}
		now, err := c.Row(ctx, "SELECT @@global.gtid_slave_pos AS at")
		switch {
		case err != nil:
			return true, err
		case !r.left(now["at"]):
			return true, nil
		case r.paused(): // a backup tool has stopped it meanwhile
			err := c.Exec(ctx, "START SLAVE SQL_THREAD")
			return err != nil, err
		case r["slave_sql_running"] == "No":
			return true, fmt.Errorf("the replica can't apply its relay log (applied %s, received %s): %w", now["at"], r["gtid_io_pos"], r.whyStopped())
		}
		return false, fmt.Errorf("the replica is still applying its relay log (applied %s, received %s): %s", now["at"], r["gtid_io_pos"], r["slave_sql_running_state"])
	})
}

func (r replica) whyStopped() error {
	if text := r["last_sql_error"]; text != "" {
		return private.Attach(errors.New(text), mysqlbase.ApplierMessage(r))
	}
	return errors.New("the replication SQL thread was stopped")
}

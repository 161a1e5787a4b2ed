package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// nearTime is how far behind a partner may be when commits begin to wait for it: that is how long
// they do, once.
const nearTime = time.Second

// await changes the names for which commits wait. With none, those that wait now end, acknowledged.
func (c *session) await(ctx context.Context, names ...string) error {
	value := standbys.WaitSetting(names)
	if c.s.releasing.stop(); len(names) == 0 {
		defer c.s.release()
	}
	if err := c.alter(ctx, autoconf.Set("synchronous_standby_names", value)); err != nil {
		return err
	}
	return poll.Until(ctx, func() (bool, error) {
		r, err := c.Row(ctx, "SELECT current_setting('synchronous_standby_names') AS now")
		if err != nil || r["now"] == value {
			return true, err
		}
		if err := settings.CheckFiles(ctx, c); err != nil {
			return true, fmt.Errorf("the server ignores changed settings: %w", err)
		}
		return false, fmt.Errorf("synchronous_standby_names is still %s", pgsql.Quote(r["now"]))
	})
}

// waitFor is [session.await] for commits that may have waited for nobody so far.
func (c *session) waitFor(ctx context.Context, names ...string) error {
	if err := c.await(ctx, names...); err != nil || len(names) == 0 {
		return err
	}
	return c.inForce(ctx)
}

// inForce returns when commits wait. What sessions see doesn't show that: the checkpointer tells
// them whether to wait, and it reads no settings while it syncs, or is behind its schedule.
//
// The proof is a later commit that waits, or a checkpointer that has gone back to sleep after a
// signal: it reads the settings before it does.
func (c *session) inForce(ctx context.Context) error {
	const question = `SELECT pid, wait_event IN ('CheckpointerMain', 'CheckpointWriteDelay') AS rests,
		EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query_start > pg_conf_load_time()) AS waits
		FROM pg_stat_activity WHERE backend_type = 'checkpointer'`
	var checkpointer local.Process
	signalled := false
	return poll.Until(ctx, func() (bool, error) {
		sleep := postmaster.SleepOf(checkpointer)
		r, err := c.Row(ctx, question)
		switch {
		case err != nil && ctx.Err() == nil:
			return true, err
		case r == nil:
		case r["waits"] == "t":
			return true, nil
		case !checkpointer.Runs():
			if checkpointer = c.s.kernel().Child(r["pid"]); !checkpointer.Runs() { // see [errUnseen]
				return true, c.Do(ctx, "CHECKPOINT")
			}
		case r["rests"] != "t" || !sleep.Lasts():
		case signalled:
			return true, nil
		default:
			signalled = true
			if err := checkpointer.Signal(syscall.SIGHUP); err != nil {
				return true, err
			}
		}
		return false, database.ErrNotInForce
	})
}

// Pair implements [database.Server]. The proof is a write of its own, which the partner says it
// has: with that it has all that was committed before. That the server calls it synchronous proves
// nothing.
func (s *Server) Pair(ctx context.Context, partner database.Peer) error {
	s.recordFork()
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
	who, err := c.nameOf(ctx, there, partner)
	if err != nil {
		return err
	}
	if err := c.near(ctx, who); err != nil {
		return err
	}
	if err := c.insist(ctx); err != nil {
		return err
	}
	if n := s.data().Note(); n.With != "" && n.With != standbys.IncarnationOf(who) {
		if err := s.data().WriteNote(n.Unpaired()); err != nil {
			return err
		}
	}
	if err := c.waitFor(ctx, who); err != nil {
		return err
	}
	if err := c.Do(ctx, "SET LOCAL synchronous_commit = on; SELECT pg_logical_emit_message(true, 'solevip', 'paired')"); err != nil {
		return fmt.Errorf("test write to the synchronous standby: %w", err)
	}
	since, err := c.end(ctx)
	if err != nil {
		return err
	}
	if err := poll.Until(ctx, func() (bool, error) { return standbys.HasFlushed(ctx, c, who, since) }); err != nil {
		return err
	}
	r, err := standbys.ReadReceiver(ctx, there) // a copy of the partner may have taken its place meanwhile
	if err != nil {
		return err
	}
	if r.Received < since {
		return fmt.Errorf("another standby is connected under the name of %s, which has received %v of %v", partner.Node, r.Received, since)
	}
	s.dropIdleSlots(ctx, c)
	n := s.data().Note().Unpaired()
	n.With, n.Since = standbys.IncarnationOf(who), since
	return s.data().WriteNote(n)
}

// insist mends a setting by which commits don't wait. A statement that runs still has the old one,
// so it returns when those have ended.
func (c *session) insist(ctx context.Context) error {
	f, err := c.facts(ctx)
	if err != nil || f.CommitsSync() {
		return err
	}
	if err := c.Reload(ctx, "ALTER SYSTEM SET synchronous_commit = on"); err != nil || f.Standby() {
		return err
	}
	return poll.Until(ctx, func() (bool, error) {
		if f, err := c.facts(ctx); err != nil || !f.CommitsSync() {
			err = cmp.Or(err, settings.CheckFiles(ctx, c))
			return err != nil, cmp.Or(err, errors.New("synchronous_commit isn't on yet"))
		}
		r, err := c.Row(ctx, `SELECT count(*) AS n FROM pg_stat_activity WHERE backend_type = 'client backend' AND state = 'active'
			AND wait_event IS DISTINCT FROM 'SyncRep' AND pid <> pg_backend_pid() AND query_start < pg_conf_load_time() + interval '1 second'`)
		if err != nil || r["n"] == "0" {
			return true, err
		}
		return false, fmt.Errorf("%s statements began before synchronous_commit was on", r["n"])
	})
}

// nameOf asks the partner under which name it is connected, which must be a partner's, and this
// server for it.
func (c *session) nameOf(ctx context.Context, there *session, partner database.Peer) (who string, err error) {
	err = poll.Until(ctx, func() (bool, error) {
		r, err := standbys.ReadReceiver(ctx, there)
		if err != nil {
			return true, err
		}
		if who = r.Name; !strings.HasPrefix(who, standbys.PartnerPrefix) {
			return false, fmt.Errorf("%s is not streaming, or isn't connected as the synchronous standby", partner.Node)
		}
		return standbys.HasFlushed(ctx, c, who, 0)
	})
	return who, err
}

// end is the end of the log.
func (c *session) end(ctx context.Context) (wal.LSN, error) {
	r, err := c.Row(ctx, "SELECT pg_current_wal_insert_lsn() AS at")
	if err != nil {
		return 0, err
	}
	return wal.ParseLSN(r["at"])
}

// near returns when the partner receives within that time what was written here.
func (c *session) near(ctx context.Context, who string) error {
	return poll.Until(ctx, func() (bool, error) {
		r, err := c.Row(ctx, "SELECT pg_current_wal_flush_lsn() AS at")
		if err != nil {
			return true, err
		}
		written, err := wal.ParseLSN(r["at"])
		if err != nil {
			return true, err
		}
		brief, cancel := context.WithTimeout(ctx, nearTime)
		defer cancel()
		err = poll.Until(brief, func() (bool, error) { return standbys.HasFlushed(ctx, c, who, written) })
		return err == nil || ctx.Err() != nil, err
	})
}

// Unpair implements [database.Server]. The note goes first: from here on a commit may end that
// nobody else has.
func (s *Server) Unpair(ctx context.Context) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := s.data().WriteNote(s.data().Note().Unpaired()); err != nil {
		return err
	}
	return c.await(ctx)
}

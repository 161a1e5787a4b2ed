package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// syncConfig changes synchronous_standby_names, and releases the commits that outlast it.
type syncConfig struct {
	pg    *instance
	conns *connections

	// Both are used within [instance.exclusively].
	releases  runner.Lane
	requested autoconf.Setting // by the last call of setNames, which may have failed half-way

	// applied says that the last promotion has seen commits wait, and no step has ended that since.
	applied atomic.Bool
}

func namesSetting(names []string) autoconf.Setting {
	return autoconf.Set("synchronous_standby_names", standbys.WaitSetting(names))
}

// setNames changes the names for which commits wait. With none, the waiting commits succeed. Call
// it within [instance.exclusively].
func (sc *syncConfig) setNames(ctx context.Context, c *session, names ...string) error {
	if sc.releases.Stop(context.WithoutCancel(ctx)); len(names) == 0 {
		sc.applied.Store(false)
		defer sc.startRelease()
	}
	sc.requested = namesSetting(names)
	if err := c.alter(ctx, sc.requested); err != nil {
		return err
	}
	return poll.Until(ctx, func() (bool, error) {
		r, err := c.Row(ctx, "SELECT current_setting('synchronous_standby_names') AS now")
		if err != nil || r["now"] == sc.requested.Value {
			return true, err
		}
		if err := settings.CheckFiles(ctx, c); err != nil {
			return true, fmt.Errorf("the server ignores changed settings: %w", err)
		}
		return false, fmt.Errorf("synchronous_standby_names is still %s", pgsql.Quote(r["now"]))
	})
}

// written returns the line for synchronous_standby_names in postgresql.auto.conf, or "".
func (sc *syncConfig) written() string {
	line, _ := sc.pg.autoconf().LineFor("synchronous_standby_names")
	return line
}

// inForce returns when commits wait. A session's settings don't show that: the checkpointer
// switches the waiting on, and it reloads no settings while it syncs or is behind schedule.
//
// The proof is a later commit that waits, or a checkpointer that has gone back to sleep after a
// signal, because it reloads before it sleeps. A giveUp of zero sets no limit.
func (c *session) inForce(ctx context.Context, giveUp time.Time) error {
	const query = `SELECT pid, wait_event IN ('CheckpointerMain', 'CheckpointWriteDelay') AS rests,
		EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query_start > pg_conf_load_time()) AS waits
		FROM pg_stat_activity WHERE backend_type = 'checkpointer'`
	var checkpointer local.Process
	signalled := false
	return poll.Until(ctx, func() (bool, error) {
		sleep := postmaster.SleepOf(checkpointer)
		r, err := c.Row(ctx, query)
		switch {
		case err != nil && ctx.Err() == nil:
			return true, err
		case r == nil:
		case r["waits"] == "t":
			return true, nil
		case !checkpointer.Runs():
			if checkpointer = c.pg.kernel().Child(r["pid"]); !checkpointer.Runs() { // see [errUnseen]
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
		return !giveUp.IsZero() && time.Now().After(giveUp), database.ErrNotInForce
	})
}

// EnableSync commits a test write, and asks the standby whether it has received it, and with it all
// earlier commits. The sync_state that the primary shows proves nothing.
func (r *replication) EnableSync(ctx context.Context, standby dbstate.Peer) error {
	r.recordFork()
	c, err := r.conns.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	there, err := r.conns.remote(ctx, c, standby)
	if err != nil {
		return err
	}
	defer there.Close()
	before, former := r.sync.written(), r.pg.data().Note().With
	who, err := c.nameOf(ctx, there, standby)
	if err != nil {
		return err
	}
	if err := c.awaitNear(ctx, who); err != nil {
		return err
	}
	if err := c.requireSyncCommit(ctx); err != nil {
		return err
	}
	if err := r.pg.exclusively(ctx, func() error { return r.nameStandby(ctx, c, who, before) }); err != nil {
		return err
	}
	failpoint.Reach("postgresql.enable-sync.commits-wait")
	// The checkpointer has no part in a change from one awaited name to another.
	replaces := former != "" && former != standbys.IncarnationOf(who) && strings.Contains(before, former)
	if first := r.sync.applied.Load() && strings.Contains(before, standbys.Nobody); !replaces && !first {
		if err := c.inForce(ctx, time.Time{}); err != nil {
			return err
		}
	}
	if err := c.Do(ctx, "SET LOCAL synchronous_commit = on; SELECT pg_logical_emit_message(true, 'solevip', 'paired')"); err != nil {
		return fmt.Errorf("test write to the synchronous standby: %w", err)
	}
	since, err := c.position(ctx, "pg_current_wal_insert_lsn()")
	if err != nil {
		return err
	}
	if err := r.awaitFlush(ctx, c, who, since); err != nil {
		return err
	}
	receiver, err := standbys.ReadReceiver(ctx, there) // a copy of the standby may have taken its place meanwhile
	if err != nil {
		return err
	}
	if receiver.Received < since {
		return fmt.Errorf("another standby is connected under the name of %s, which has received %v of %v", standby.Node, receiver.Received, since)
	}
	if len(r.replicas.expected().Members) <= 1 { // otherwise one may belong to a member that is away
		r.dropIdleSlots(ctx, c)
	}
	failpoint.Reach("postgresql.enable-sync.confirmed")
	return r.pg.exclusively(ctx, func() error {
		n := r.pg.data().Note()
		if n.Doubt <= since { // the test write doesn't cover a later eviction
			n.Doubt = 0
		}
		n.With, n.Since = standbys.IncarnationOf(who), max(since, n.Doubt)
		return r.pg.data().WriteNote(n)
	})
}

// nameStandby makes commits wait for a standby, unless an eviction has changed the setting from
// before. The foreign replica would otherwise get its name back.
func (r *replication) nameStandby(ctx context.Context, c *session, who, before string) error {
	if r.sync.written() != before {
		return errNamesChanged
	}
	if n := r.pg.data().Note(); n.With != "" && n.With != standbys.IncarnationOf(who) {
		if err := r.pg.data().WriteNote(n.WithoutStandby()); err != nil {
			return err
		}
	}
	return r.sync.setNames(ctx, c, who)
}

// awaitFlush gives up after an eviction, because the standby then reconnects under another name.
func (r *replication) awaitFlush(ctx context.Context, c *session, who string, at wal.LSN) error {
	return poll.Until(ctx, func() (bool, error) {
		done, err := standbys.HasFlushed(ctx, c, who, at)
		if !done && r.sync.written() != namesSetting([]string{who}).Line() {
			return true, errNamesChanged
		}
		return done, err
	})
}

// requireSyncCommit turns synchronous_commit on if necessary. Running statements keep the old
// value, so it waits until they have ended.
func (c *session) requireSyncCommit(ctx context.Context) error {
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

// nameOf asks the standby for its application_name. That must be a synchronous standby's name, and
// be connected to this server.
func (c *session) nameOf(ctx context.Context, there *session, standby dbstate.Peer) (who string, err error) {
	err = poll.Until(ctx, func() (bool, error) {
		r, err := standbys.ReadReceiver(ctx, there)
		if err != nil {
			return true, err
		}
		if who = r.Name; !strings.HasPrefix(who, standbys.StandbyPrefix) {
			return false, fmt.Errorf("%s is not streaming, or isn't connected as the synchronous standby", standby.Node)
		}
		return standbys.HasFlushed(ctx, c, who, 0)
	})
	return who, err
}

// awaitNear returns when the standby has nearly all WAL.
func (c *session) awaitNear(ctx context.Context, who string) error {
	var approach poll.Approach
	return poll.Until(ctx, func() (bool, error) {
		written, err := c.position(ctx, "pg_current_wal_flush_lsn()")
		if err != nil {
			return true, err
		}
		began := time.Now()
		brief, cancel := context.WithTimeout(ctx, poll.Near)
		defer cancel()
		err = poll.Until(brief, func() (bool, error) { return standbys.HasFlushed(ctx, c, who, written) })
		return err == nil && approach.Close(time.Since(began)), err
	})
}

// DisableSync writes the note first, because afterwards a commit may succeed that no standby has.
func (r *replication) DisableSync(ctx context.Context) error {
	c, err := r.conns.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return r.pg.exclusively(ctx, func() error {
		if err := r.pg.data().WriteNote(r.pg.data().Note().WithoutStandby()); err != nil {
			return err
		}
		failpoint.Reach("postgresql.disable-sync.noted")
		return r.sync.setNames(ctx, c)
	})
}

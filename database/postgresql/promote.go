package postgresql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/limits"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/serverlog"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
)

// Promote kills a server that isn't promoted in time. A promotion can't be cancelled, so the server
// would otherwise become writable after the caller has given up.
func (r *role) Promote(ctx context.Context, wait bool) error {
	r.pg.exchange().ShareLostAndFound() // the old primary's rewind reads these directories
	c, err := r.conns.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	var f replstate.Facts
	var fill func() error
	err = r.pg.exclusively(ctx, func() (err error) {
		f, fill, err = r.configurePrimary(ctx, c, wait)
		return err
	})
	if err == nil && wait {
		if err = r.awaitInForce(ctx, c); err == nil {
			err = c.requireSyncCommit(ctx)
		}
	}
	if err != nil || !f.Standby() {
		return err
	}
	if err := r.slots.Promote(ctx, c, f, r.replicas.expected().HandedOver); err != nil {
		return err
	}
	if _, err := slots.Reserve(ctx, c, slots.Away); err != nil {
		r.pg.o.Log.Warn("no replication slot for the previous primary; it may need a rebuild", "err", err)
	}
	failpoint.Reach("postgresql.promote.configured")
	log := serverlog.MarkEnd(r.pg.data(), r.pg.postmaster().ID)
	if err := c.promote(ctx); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		killed := r.process.Kill(ctx)
		err = log.Explain(fmt.Errorf("the promotion did not finish, so the server was killed: %w", err))
		return errors.Join(err, killed)
	}
	failpoint.Reach("postgresql.promote.promoted")
	if err := errors.Join(fill(), c.resumeArchive(ctx)); err != nil {
		r.pg.o.Log.Warn("the server was promoted, but its restore_command is still off", "err", err)
	}
	r.checkpoint()
	return r.lowerLimits(ctx, wait)
}

// awaitInForce returns when commits wait, or fails after alone_after: the checkpointer may be busy for
// minutes.
func (r *role) awaitInForce(ctx context.Context, c *session) error {
	var giveUp time.Time
	if limit := r.replicas.expected().AloneAfter; limit > 0 {
		giveUp = time.Now().Add(limit)
	}
	err := c.inForce(ctx, giveUp)
	r.sync.applied.Store(err == nil)
	return err
}

// configurePrimary writes the note and the settings for a promotion. Call it within
// [instance.exclusively], so that it undoes no eviction.
func (r *role) configurePrimary(ctx context.Context, c *session, wait bool) (f replstate.Facts, fill func() error, err error) {
	f, err = c.idleFacts(ctx)
	if err != nil {
		return f, nil, err
	}
	if f.Standby() && (f.Receiver != nil || !f.Settled()) {
		return f, nil, fmt.Errorf("the standby is still streaming, or has only replayed up to %s of %s", f.Server["at"], f.Server["received"])
	}
	n, fill := f.Note.WithoutStandby(), func() error { return nil }
	if f.Standby() {
		fill = r.prepareArchive(ctx, c, f, &n)
	}
	if err := r.pg.data().WriteNote(n); err != nil {
		return f, nil, err
	}
	failpoint.Reach("postgresql.promote.noted")
	var names []string
	switch {
	case wait && !f.Standby() && f.Awaited() != nil: // the standby keeps acknowledging
		names = f.Awaited()
	case wait:
		names = []string{standbys.Nobody}
	}
	if line, err := r.pg.autoconf().LineFor("default_transaction_read_only"); err != nil || line != "" {
		if err := c.Do(ctx, "ALTER SYSTEM RESET default_transaction_read_only"); err != nil {
			return f, nil, err
		}
	}
	return f, fill, r.sync.setNames(ctx, c, names...)
}

// idleFacts repeats the snapshot until a standby is idle. It searches pg_wal and the archive about
// twice a second and after each reload, even when it has replayed everything.
func (c *session) idleFacts(ctx context.Context) (f replstate.Facts, err error) {
	since := time.Now()
	err = poll.Until(ctx, func() (bool, error) {
		f, err = c.facts(ctx)
		return err != nil || !f.Standby() || f.Settings["restore_command"] == "" && f.Receiver != nil || f.Settled() || time.Since(since) > 3*time.Second, err
	})
	return f, err
}

// prepareArchive prepares the archive for a promotion, and records in n what this server archives.
// It returns the function of [logs.skipTimelines]. A failure doesn't prevent the promotion.
func (r *role) prepareArchive(ctx context.Context, c *session, f replstate.Facts, n *datadir.Note) (fill func() error) {
	fill = func() error { return nil }
	if f.Settings["archive_mode"] == "off" && f.Settings["restore_command"] == "" {
		return fill
	}
	l, err := r.archive.ownWAL(ctx, c, f)
	if err == nil {
		fill, err = l.skipTimelines(ctx)
	}
	if n.Inherits {
		if n.Inherits, n.Archives = false, 0; err == nil {
			n.Archives, err = l.inherit(ctx)
		}
	}
	if err != nil {
		r.pg.o.Log.Warn("the previous primary's unarchived WAL files are left to that server", "err", err)
	}
	return fill
}

func (c *session) promote(ctx context.Context) error {
	if err := c.Do(ctx, "SELECT pg_promote(false)"); err != nil {
		return err
	}
	unblocked := time.Now()
	return poll.Until(ctx, func() (bool, error) {
		r, err := c.Row(ctx, "SELECT pg_is_in_recovery() AS standby, "+awaitsBarrier+" AS blocked")
		if r["blocked"] != "t" {
			unblocked = time.Now()
		}
		c.clearBarrier(ctx, time.Since(unblocked))
		return err != nil || r["standby"] == "f", err
	})
}

// switchIfArchived ends the current WAL segment on a server that archives.
const switchIfArchived = "SELECT pg_switch_wal() WHERE current_setting('archive_mode') <> 'off'"

// syncFirst is how long [role.checkpoint] waits for synchronous replication to begin. That can't
// take effect during a checkpoint, which may write all of the server's buffers.
const syncFirst = 2 * time.Second

// checkpoint makes the server record its new timeline soon. Until then the old primary can't be
// rewound.
//
// It also ends the segment in which the timeline began. Another promotion within that segment would
// rename it to .partial, and no standby or backup from an earlier timeline could stream past it.
func (r *role) checkpoint() {
	r.checkpoints.Stop(context.Background()) // that of an earlier promotion
	r.checkpoints.Start(context.Background(), "checkpoint", func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, time.Hour)
		defer cancel()
		c, err := r.conns.connect(ctx, "postgres")
		if err == nil {
			defer c.Drop()
			err = c.Do(ctx, switchIfArchived)
			poll.Briefly(ctx, syncFirst, func() (bool, error) {
				return r.sync.applied.Load() || r.pg.data().Note().With != "", nil
			})
			err = errors.Join(err, c.Do(ctx, "CHECKPOINT"))
		}
		if err != nil {
			r.pg.o.Log.Debug("no checkpoint after the promotion", "err", err)
		}
	})
}

// lowerWithin bounds the run that records the lower values.
const lowerWithin = time.Minute

// lowerLimits restarts a newly promoted server once to lower its overridden limits. In between, a
// run in single-user mode, which no client can reach, records the lower values in the control file
// and the WAL. If that run fails, the server is promoted with the higher values again.
func (r *role) lowerLimits(ctx context.Context, wait bool) error {
	if !r.pg.limits().InForce(ctx) {
		return nil
	}
	if err := r.pg.data().Remove(limits.OverrideFile); err != nil {
		return err
	}
	r.pg.o.Log.Warn("restarting the server once to apply lowered settings")
	r.lifecycle.restarting.Store(true)
	defer r.lifecycle.restarting.Store(false)
	if err := r.process.Shutdown(ctx); err != nil {
		return err
	}
	brief, cancel := context.WithTimeout(ctx, lowerWithin)
	defer cancel()
	if _, err := r.pg.programs.Output(brief, "postgres", append(append([]string{"--single"}, r.pg.programs.ServerArgs()...), "postgres")...); err != nil {
		r.pg.o.Log.Warn("settings not lowered; the server keeps the higher values", "err", err)
	}
	if err := r.process.Start(ctx, database.Primary); err != nil {
		return err
	}
	if err := r.pg.data().Remove(limits.OverrideFile); err != nil { // one attempt is enough
		return err
	}
	if _, err := r.CatchUp(ctx); err != nil {
		return err
	}
	return r.Promote(ctx, wait)
}

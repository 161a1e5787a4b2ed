package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/host/sleep"
)

var errNamesChanged = errors.New("synchronous_standby_names has changed meanwhile; solevip tries again")

// evict gives the synchronous standby a new name if a foreign replica uses its current one.
func (r *replication) evict(ctx context.Context) error {
	_, a, err := r.replicas.current(ctx)
	if err == nil && len(a.Impostors) > 0 {
		if err = r.rename(ctx, nil, a); err == nil {
			_, a, err = r.replicas.current(ctx)
		}
	}
	if acks := a.Acks(); err == nil && (acks.Foreign != "" || acks.Unidentified) {
		return fmt.Errorf("%s still acknowledges commits", cmp.Or(acks.Foreign, "an unidentified replica"))
	}
	return err
}

// rename makes commits wait for the names from [standbys.Connected.ShouldAwait]. That releases no
// waiting commit. A step passes its session, and a task passes nil.
func (r *replication) rename(ctx context.Context, step *session, a standbys.Connected) error {
	names := a.ShouldAwait()
	if slices.Equal(names, a.Awaited()) {
		return nil
	}
	// A task holds a connection only briefly, because a full server may have no other.
	edit := func(do func(*session) error) (err error) {
		c := step
		if c == nil {
			if c, err = r.conns.takeIdle(ctx, r.conns.steps); err != nil {
				return err
			}
			defer c.Close()
		}
		return r.pg.exclusively(ctx, func() error { return do(c) })
	}
	err := edit(func(c *session) error { return r.sync.replaceNames(ctx, c, a, names) })
	if step != nil && errors.Is(err, errNamesChanged) { // the task was first
		return nil
	} else if err != nil || len(a.Impostors) == 0 {
		return err
	}
	return poll.Until(ctx, func() (done bool, err error) {
		err = edit(func(c *session) (err error) {
			done, err = c.recordEviction(ctx, names)
			return err
		})
		return done || err != nil && step != nil, err // a task retries with another connection
	})
}

// replaceNames is setNames, unless the names have changed since the replicas were identified.
func (sc *syncConfig) replaceNames(ctx context.Context, c *session, a standbys.Connected, names []string) error {
	f, err := c.facts(ctx)
	switch {
	case err != nil:
		return err
	case f.Standby() || !slices.Equal(f.Awaited(), a.Awaited()):
		return errNamesChanged
	case sc.requested != namesSetting(f.Awaited()) && sc.requested.Line() == sc.written():
		// A change ended before its reload. Only an earlier rename may be overwritten.
		if pending := standbys.AwaitedIn(sc.requested.Value); len(pending) == 0 || standbys.IncarnationOf(pending[0]) != standbys.IncarnationOf(names[0]) {
			return cmp.Or(c.Reload(ctx), errNamesChanged)
		}
	}
	for _, one := range a.Impostors {
		sc.pg.o.Log.Warn("a standby outside the cluster uses the synchronous standby's application_name; solevip gives the real synchronous standby a new application_name", "address", one.From, "name", one.Name)
	}
	backend := sc.pg.kernel().Child(fmt.Sprint(c.Conn().PID()))
	err = sc.setNames(ctx, c, names...)
	if ctx.Err() != nil && sc.written() != sc.requested.Line() && backend.Runs() {
		// A stalled backend must not run the abandoned ALTER SYSTEM after that of a later step.
		err = errors.Join(err, backend.Signal(syscall.SIGTERM))
	}
	if len(a.Impostors) > 0 { // if ctx ends before recordEviction, the next task finds nobody to evict
		err = errors.Join(err, c.noteUnconfirmed(f.Server["at"]))
	}
	return err
}

// recordEviction writes into the note up to where a foreign replica may have acknowledged commits.
// It returns false while that replica still can: each WAL sender reloads the setting for itself.
func (c *session) recordEviction(ctx context.Context, names []string) (done bool, err error) {
	r, err := c.Row(ctx, `SELECT pg_current_wal_flush_lsn() AS at, names FROM current_setting('synchronous_standby_names') AS names
		WHERE names <> `+pgsql.Quote(standbys.WaitSetting(names))+` OR NOT EXISTS (SELECT FROM pg_stat_replication
			WHERE sync_priority > 0 AND application_name <> `+pgsql.Quote(names[0])+")")
	if r["names"] == "" { // with a row, replication has become asynchronous meanwhile
		return r != nil, err
	}
	return true, c.noteUnconfirmed(r["at"])
}

func (c *session) noteUnconfirmed(upTo string) (err error) {
	n := c.pg.data().Note()
	if n.Doubt, err = wal.ParseLSN(upTo); err != nil {
		return err
	}
	n.Since = max(n.Since, n.Doubt)
	return c.pg.data().WriteNote(n)
}

// confirm waits until a member has flushed the WAL that the primary has now.
func (r *replication) confirm(ctx context.Context) error {
	f, a, err := r.replicas.current(ctx)
	if err != nil {
		return err
	}
	end, err := wal.ParseLSN(f.Server["at"])
	for wait := pause; err == nil && !a.MemberHasFlushed(end); wait = min(2*wait, 10*pause) {
		if !sleep.For(ctx, wait) {
			return fmt.Errorf("the synchronous standby has not confirmed the WAL up to %s: %w", end, context.Cause(ctx))
		}
		_, a, err = r.replicas.current(ctx)
	}
	return err
}

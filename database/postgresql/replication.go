package postgresql

import (
	"context"
	"errors"
	"net/netip"

	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/slotsync"
	"github.com/solevip/solevip/database/postgresql/internal/subscriptions"
)

// replication connects a standby to its primary, and controls for which standby a primary waits.
type replication struct {
	pg       *instance
	conns    *connections
	replicas *replicas
	sync     *syncConfig
	archive  *archive
	slots    *slotsync.Syncer
	account  *account
	tls      *encryption
	role     *role
	rewinder *rewinder
	accounts *accounts.Store
}

func (r *replication) Expect(e dbstate.Expected) { r.replicas.setExpected(e) }

func (r *replication) Upkeep(ctx context.Context, task dbstate.Task) error {
	switch task {
	case dbstate.Evict:
		return r.evict(ctx)
	case dbstate.Confirm:
		return r.confirm(ctx)
	case dbstate.CancelWaits:
		return r.sync.cancelWaits(ctx)
	case dbstate.SyncSubscriptions:
		return r.syncSubscriptions(ctx)
	case dbstate.SyncSlots:
		return r.slots.Sync(ctx)
	case dbstate.EndOwnSessions:
		r.conns.endOwnSessions(ctx)
		return nil
	}
	return errors.ErrUnsupported
}

// syncSubscriptions uses the connection for checks, because a step may be waiting for the standby.
func (r *replication) syncSubscriptions(ctx context.Context) error {
	return r.conns.using(ctx, r.conns.checks, func(c *session) error {
		names, err := subscriptions.MakeSynchronous(ctx, c)
		for _, name := range names {
			r.pg.o.Log.Info("set synchronous_commit = on, so that a failover loses no subscribed rows",
				"subscription", name)
		}
		return err
	})
}

func (r *replication) Admit(ctx context.Context, node string, seen netip.Addr, m accounts.Message) (accounts.Message, error) {
	return r.accounts.Admit(node, seen, m, func() {
		if err := r.conns.with(func(c *session, ctx context.Context) error { return r.account.accept(ctx, c) })(ctx); err != nil {
			r.pg.o.Log.Debug("member not admitted yet", "node", node, "err", err)
		}
	})
}

// Fix evicts foreign replicas first.
func (r *replication) Fix(ctx context.Context) error {
	return r.conns.withFacts(ctx, func(c *session, f replstate.Facts) (err error) {
		if f.WaitProblems() != nil && r.replicas.expected().Standby == (dbstate.Peer{}) {
			err = r.pg.exclusively(ctx, func() error { r.sync.startRelease(); return nil })
		}
		if !f.Standby() {
			a := r.replicas.identify(ctx, f)
			err = errors.Join(err, r.rename(ctx, c, a), slots.Drop(ctx, c, slots.Abandoned(f, a, len(r.replicas.expected().Members))), c.grantConnect(ctx))
			err = errors.Join(err, c.resetAllRoles(ctx))
		}
		if r.archive.paused(f) != nil {
			err = errors.Join(err, c.resumeArchive(ctx))
		}
		if r.pg.autoconf().Draining() {
			err = errors.Join(err, c.endDrain(ctx))
		}
		return errors.Join(err, c.requireSyncCommit(ctx), r.slots.Fix(ctx, c, f), r.archive.retry(ctx, c),
			r.tls.fix(ctx, c, f), r.fixAccount(ctx, c), r.fixReceiverTLS(ctx, f))
	})
}

// fixReceiverTLS reconnects a standby under the same name, if its TLS parameters are outdated.
func (r *replication) fixReceiverTLS(ctx context.Context, f replstate.Facts) error {
	if !r.tls.mustReconnect(ctx, f) {
		return nil
	}
	defer r.tls.way.Expire()
	return r.stream(ctx, dbstate.Peer{Node: "the primary", Address: f.Follows()}, f.State().Acknowledges)
}

// resetAllRoles removes a setting with which nobody's commits wait for the standby.
func (c *session) resetAllRoles(ctx context.Context) error {
	if exempt, err := settings.ExemptsAllRoles(ctx, c); err != nil || !exempt {
		return err
	}
	return c.Do(ctx, "SET LOCAL synchronous_commit = local; ALTER ROLE ALL RESET synchronous_commit")
}

// dropIdleSlots drops solevip's slots that no standby uses. A returning standby creates its own
// again.
func (r *replication) dropIdleSlots(ctx context.Context, c *session) {
	err := c.Do(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND starts_with(slot_name, "+pgsql.Quote(slots.Prefix)+")")
	if err != nil {
		r.pg.o.Log.Warn("unused replication slots not dropped; they keep WAL up to max_slot_wal_keep_size", "err", err)
	}
}

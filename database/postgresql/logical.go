package postgresql

import (
	"context"
	"net/netip"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/postgresql/internal/logical"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
)

// logicalSlots checks that logical replication slots survive a failover.
type logicalSlots struct {
	conns   *connections
	reads   *runner.Lane
	primary runner.Cache[primarySlots]
}

// primarySlots are the logical slots that the primary had when it last answered.
type primarySlots struct {
	source netip.AddrPort
	slots  []logical.Slot
	lacked time.Time // since when this standby lacks one
}

// logicalPrimary reads a primary's logical slots.
func (c *session) logicalPrimary(ctx context.Context, f replstate.Facts) (w logical.Primary, err error) {
	w.Prefix, w.Waits = slots.Prefix, f.Awaited() != nil
	if w.Server, err = logical.Read(ctx, c.Rows); err != nil {
		return w, err
	}
	r, err := c.Row(ctx, `SELECT slot_name FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
		WHERE sync_state = 'sync' AND starts_with(slot_name, `+pgsql.Quote(slots.Prefix)+")")
	w.StandbySlot = r["slot_name"]
	return w, err
}

// readStandby reads a standby's logical slots, and asks the primary for its own.
func (ls *logicalSlots) readStandby(ctx context.Context, c *session, f replstate.Facts) (standby logical.Standby, lacked time.Time, err error) {
	standby.Prefix = slots.Prefix
	if standby.Server, err = logical.Read(ctx, c.Rows); err != nil || !f.Follows().IsValid() {
		return standby, lacked, err
	}
	own, known := standby, ls.primary.Last()
	if f.Receiver["status"] == "streaming" {
		known = ls.primary.Get(ctx, ls.reads, peerQuery("slots"), func(ctx context.Context) (primarySlots, error) { return ls.askPrimary(ctx, f.Follows(), own), nil })
	}
	if known.source == f.Follows() {
		standby.PrimarySlots, lacked = known.slots, known.lacked
	}
	return standby, lacked, nil
}

// askPrimary returns the previous answer if the primary gives none.
func (ls *logicalSlots) askPrimary(ctx context.Context, source netip.AddrPort, own logical.Standby) primarySlots {
	was := ls.primary.Last()
	err := ls.conns.onPrimary(ctx, source, func(there *session) (err error) {
		own.PrimarySlots, err = logical.Slots(ctx, there.Rows)
		return err
	})
	switch {
	case err != nil:
		return was
	case len(own.Missing()) == 0:
		was.lacked = time.Time{}
	case was.lacked.IsZero() || was.source != source:
		was.lacked = time.Now()
	}
	return primarySlots{source, own.PrimarySlots, was.lacked}
}

// problems omits what can't be read, because a lossless failover doesn't depend on it.
func (ls *logicalSlots) problems(ctx context.Context, c *session, f replstate.Facts) []dbstate.Problem {
	if !f.Decodes() {
		return nil
	}
	if f.Standby() {
		standby, lacked, _ := ls.readStandby(ctx, c, f)
		return standby.Problems(!lacked.IsZero() && time.Since(lacked) > logical.CopyTime)
	}
	primary, _ := c.logicalPrimary(ctx, f)
	return primary.Problems()
}

func (ls *logicalSlots) fix(ctx context.Context, c *session, f replstate.Facts) error {
	if !f.Decodes() {
		return nil
	}
	if !f.Standby() {
		primary, err := c.logicalPrimary(ctx, f)
		if err != nil || len(primary.Changes()) == 0 {
			return err
		}
		return c.Reload(ctx, primary.Changes()...)
	}
	standby, _, err := ls.readStandby(ctx, c, f)
	if err == nil && len(standby.Changes()) > 0 {
		err = c.Reload(ctx, standby.Changes()...)
	}
	if err != nil {
		return err
	}
	return standby.Replace(ctx, c.Rows, func(ctx context.Context, query string) (rows []pgsql.Row, err error) {
		err = ls.conns.using(ctx, ls.conns.heartbeats, func(another *session) error {
			rows, err = another.Rows(ctx, query)
			return err
		})
		return rows, err
	})
}

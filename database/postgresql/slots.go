package postgresql

import (
	"context"
	"net/netip"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/logical"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
)

// dropIdleSlots drops those of our slots that no standby uses. A standby that returns makes its own
// again.
func (s *Server) dropIdleSlots(ctx context.Context, c *session) {
	err := c.Do(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND starts_with(slot_name, "+pgsql.Quote(slots.Prefix)+")")
	if err != nil {
		s.o.Log.Warn("unused replication slots not dropped; they keep WAL up to max_slot_wal_keep_size", "err", err)
	}
}

// writersSlots are the logical slots that the writer had when it last answered.
type writersSlots struct {
	source netip.AddrPort
	slots  []logical.Slot
	lacked time.Time // since when this standby lacks one
}

// logicalWriter reads what a writer has of logical slots.
func (c *session) logicalWriter(ctx context.Context, f replstate.Facts) (w logical.Writer, err error) {
	w.Prefix, w.Waits = slots.Prefix, f.Awaited() != nil
	if w.Server, err = logical.Read(ctx, c.Rows); err != nil {
		return w, err
	}
	r, err := c.Row(ctx, `SELECT slot_name FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
		WHERE sync_state = 'sync' AND starts_with(slot_name, `+pgsql.Quote(slots.Prefix)+")")
	w.PartnerSlot = r["slot_name"]
	return w, err
}

// logicalStandby reads what a standby has of logical slots, and asks the writer for its own.
func (s *Server) logicalStandby(ctx context.Context, c *session, f replstate.Facts) (standby logical.Standby, lacked time.Time, err error) {
	standby.Prefix = slots.Prefix
	if standby.Server, err = logical.Read(ctx, c.Rows); err != nil || !f.Follows().IsValid() {
		return standby, lacked, err
	}
	own, known := standby, s.logical.Last()
	if f.Receiver["status"] == "streaming" {
		known = s.logical.Ask(ctx, s.ctx, &s.tending, func(ctx context.Context) writersSlots { return s.writersSlots(ctx, f.Follows(), own) })
	}
	if known.source == f.Follows() {
		standby.Writers, lacked = known.slots, known.lacked
	}
	return standby, lacked, nil
}

// writersSlots returns the former answer if the writer gives none.
func (s *Server) writersSlots(ctx context.Context, source netip.AddrPort, own logical.Standby) writersSlots {
	was := s.logical.Last()
	err := s.onWriter(ctx, source, func(there *session) (err error) {
		own.Writers, err = logical.Slots(ctx, there.Rows)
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
	return writersSlots{source, own.Writers, was.lacked}
}

// logicalProblems are left out when they can't be read: the promise doesn't rest on them.
func (s *Server) logicalProblems(ctx context.Context, c *session, f replstate.Facts) []database.Problem {
	if f.Settings["wal_level"] != "logical" {
		return nil
	}
	if f.Standby() {
		standby, lacked, _ := s.logicalStandby(ctx, c, f)
		return standby.Problems(!lacked.IsZero() && time.Since(lacked) > logical.CopyTime)
	}
	writer, _ := c.logicalWriter(ctx, f)
	return writer.Problems()
}

func (s *Server) mendLogical(ctx context.Context, c *session, f replstate.Facts) error {
	if f.Settings["wal_level"] != "logical" {
		return nil
	}
	if !f.Standby() {
		writer, err := c.logicalWriter(ctx, f)
		if err != nil || len(writer.Changes()) == 0 {
			return err
		}
		return c.Reload(ctx, writer.Changes()...)
	}
	standby, _, err := s.logicalStandby(ctx, c, f)
	if err == nil && len(standby.Changes()) > 0 {
		err = c.Reload(ctx, standby.Changes()...)
	}
	if err != nil {
		return err
	}
	return standby.Replace(ctx, c.Rows, func(ctx context.Context, query string) (rows []pgsql.Row, err error) {
		err = s.quietly(ctx, func(another *session) error {
			rows, err = another.Rows(ctx, query)
			return err
		})
		return rows, err
	})
}

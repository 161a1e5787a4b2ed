package postgresql

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/logical"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/status"
)

// A writer keeps a replication slot for each standby, so that one that was away for a while needs
// no new copy. Slots are made only where max_slot_wal_keep_size limits them: without a limit a dead
// standby would fill the writer's disk. No promise rests on them.
const (
	slotPrefix = "solevip_standby_"
	// awaySlot keeps the log from a promotion until there is a partner again.
	awaySlot = slotPrefix + "away"

	mostSlotLog = 10 << 10 // MB
)

// slotOf is the slot of a standby in one life.
func slotOf(life string) string { return slotPrefix + strings.ToLower(life) }

// slotAt makes this standby's slot on the writer, and returns its name; "" where it gets none. A
// slot serves one connection, so a standby leaves its own to a copy that has taken it.
func (c *session) slotAt(ctx context.Context, there *session, f status.Facts) (string, error) {
	own := slotOf(f.Note.Life + f.Note.Alias)
	slot := own
	if now := f.Settings["primary_slot_name"]; strings.HasPrefix(now, own) {
		slot = now
	}
	used, err := there.Row(ctx, "SELECT 1 AS used FROM pg_replication_slots WHERE active AND slot_name = "+pgsql.Quote(slot))
	if err != nil {
		return "", err
	}
	if receives, err := standbys.Receives(ctx, c); err != nil {
		return "", err
	} else if used != nil && (!receives || slot != f.Settings["primary_slot_name"]) {
		slot = own + standbys.NewAlias()
	}
	if has, err := there.reserve(ctx, slot); !has {
		return "", err
	}
	return slot, nil
}

// leftSlots are the idle slots that the partner had before its present one.
func leftSlots(f status.Facts, a standbys.Connected) (out []string) {
	if len(a.Awaited()) != 1 {
		return nil
	}
	if !a.Streams(a.Awaited()[0]) { // it may be about to use one
		return nil
	}
	for _, r := range f.IdleSlots {
		if strings.HasPrefix(r["name"], slotOf(standbys.IncarnationOf(a.Awaited()[0]))) {
			out = append(out, r["name"])
		}
	}
	return out
}

func (c *session) dropSlots(ctx context.Context, names []string) error {
	for _, slot := range names {
		if err := c.Do(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND slot_name = "+pgsql.Quote(slot)); err != nil {
			return err
		}
	}
	return nil
}

// slotLimit is how many MB of log slots may keep: at most a quarter of the room on the log's disk.
func (s *Server) slotLimit() uint64 {
	room, _, err := local.Free(s.data().Path("pg_wal"))
	if err != nil {
		return keepLog
	}
	return min(mostSlotLog, max(leastLog, room>>20/4))
}

// reserve makes a slot unless it exists, and reports whether the server has it now. One that
// exceeded the limit is of no use any more, and is replaced.
func (c *session) reserve(ctx context.Context, slot string) (bool, error) {
	named := "FROM pg_replication_slots WHERE slot_name = " + pgsql.Quote(slot)
	err := c.Do(ctx,
		"SELECT pg_drop_replication_slot(slot_name) "+named+" AND NOT active AND wal_status = 'lost'",
		// One slot stays free for a copy.
		"SELECT pg_create_physical_replication_slot("+pgsql.Quote(slot)+", true) WHERE NOT EXISTS (SELECT "+named+`)
			AND current_setting('max_slot_wal_keep_size') <> '-1'
			AND (SELECT count(*) + 1 FROM pg_replication_slots) < current_setting('max_replication_slots')::int`)
	if err != nil {
		return false, err
	}
	r, err := c.Row(ctx, "SELECT slot_name "+named)
	return r != nil, err
}

// dropIdleSlots drops those of our slots that no standby uses. A standby that returns makes its own
// again.
func (s *Server) dropIdleSlots(ctx context.Context, c *session) {
	err := c.Do(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND starts_with(slot_name, "+pgsql.Quote(slotPrefix)+")")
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
func (c *session) logicalWriter(ctx context.Context, f status.Facts) (w logical.Writer, err error) {
	w.Prefix, w.Waits = slotPrefix, f.Awaited() != nil
	if w.Server, err = logical.Read(ctx, c.Rows); err != nil {
		return w, err
	}
	r, err := c.Row(ctx, `SELECT slot_name FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
		WHERE sync_state = 'sync' AND starts_with(slot_name, `+pgsql.Quote(slotPrefix)+")")
	w.PartnerSlot = r["slot_name"]
	return w, err
}

// logicalStandby reads what a standby has of logical slots, and asks the writer for its own.
func (s *Server) logicalStandby(ctx context.Context, c *session, f status.Facts) (standby logical.Standby, lacked time.Time, err error) {
	standby.Prefix = slotPrefix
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
func (s *Server) logicalProblems(ctx context.Context, c *session, f status.Facts) []database.Problem {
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

func (s *Server) mendLogical(ctx context.Context, c *session, f status.Facts) error {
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

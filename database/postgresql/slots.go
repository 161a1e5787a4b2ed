package postgresql

import (
	"context"
	"strings"

	"github.com/solevip/solevip/database/local"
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
func (c *session) slotAt(ctx context.Context, there *session, f facts) (string, error) {
	own := slotOf(f.note.Life + f.note.Alias)
	slot := own
	if now := f.set["primary_slot_name"]; strings.HasPrefix(now, own) {
		slot = now
	}
	used, err := there.row(ctx, "SELECT 1 AS used FROM pg_replication_slots WHERE active AND slot_name = "+quote(slot))
	if err != nil {
		return "", err
	}
	if receives, err := c.receives(ctx); err != nil {
		return "", err
	} else if used != nil && (!receives || slot != f.set["primary_slot_name"]) {
		slot = own + newAlias()
	}
	if has, err := there.reserve(ctx, slot); !has {
		return "", err
	}
	return slot, nil
}

// leftSlots are the idle slots that the partner had before its present one.
func (f facts) leftSlots(a answers) (out []string) {
	if len(a.awaited) != 1 {
		return nil
	}
	if _, arrived := a.under(a.awaited[0]); !arrived { // it may be about to use one
		return nil
	}
	for _, r := range f.idleSlots {
		if strings.HasPrefix(r["name"], slotOf(lifeOf(a.awaited[0]))) {
			out = append(out, r["name"])
		}
	}
	return out
}

func (c *session) dropSlots(ctx context.Context, names []string) error {
	for _, slot := range names {
		if err := c.do(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND slot_name = "+quote(slot)); err != nil {
			return err
		}
	}
	return nil
}

// slotLimit is how many MB of log slots may keep: at most a quarter of the room on the log's disk.
func (s *Server) slotLimit() uint64 {
	room, _, err := local.Free(s.file("pg_wal"))
	if err != nil {
		return keepLog
	}
	return min(mostSlotLog, max(leastLog, room>>20/4))
}

// reserve makes a slot unless it exists, and reports whether the server has it now. One that
// exceeded the limit is of no use any more, and is replaced.
func (c *session) reserve(ctx context.Context, slot string) (bool, error) {
	named := "FROM pg_replication_slots WHERE slot_name = " + quote(slot)
	err := c.do(ctx,
		"SELECT pg_drop_replication_slot(slot_name) "+named+" AND NOT active AND wal_status = 'lost'",
		// One slot stays free for a copy.
		"SELECT pg_create_physical_replication_slot("+quote(slot)+", true) WHERE NOT EXISTS (SELECT "+named+`)
			AND current_setting('max_slot_wal_keep_size') <> '-1'
			AND (SELECT count(*) + 1 FROM pg_replication_slots) < current_setting('max_replication_slots')::int`)
	if err != nil {
		return false, err
	}
	r, err := c.row(ctx, "SELECT slot_name "+named)
	return r != nil, err
}

// dropIdleSlots drops those of our slots that no standby uses. A standby that returns makes its own
// again.
func (s *Server) dropIdleSlots(ctx context.Context, c *session) {
	err := c.do(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND starts_with(slot_name, "+quote(slotPrefix)+")")
	if err != nil {
		s.o.Log.Warn("unused replication slots not dropped; they keep WAL up to max_slot_wal_keep_size", "err", err)
	}
}

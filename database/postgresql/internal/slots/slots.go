// Package slots manages the physical replication slots that a primary keeps for its standbys, so
// that one which was away for a while needs no new copy. Users' slots belong to package slotsync.
//
// Slots are created only if max_slot_wal_keep_size limits them, because a dead standby would
// otherwise fill the primary's disk. The safety of a failover never depends on them.
package slots

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/internal/problem"
)

// The names of solevip's slots begin with Prefix.
const (
	Prefix = "solevip_standby_"
	// Away is the slot that keeps the WAL from a promotion until there is a partner again.
	Away = Prefix + "away"

	mostWAL = 10 << 10 // MB
)

// FromOwn is the end of a query that selects solevip's slots.
const FromOwn = "FROM pg_replication_slots WHERE starts_with(slot_name, '" + Prefix + "')"

// NameFor returns the name of the slot for one incarnation of a standby.
func NameFor(incarnation string) string { return Prefix + strings.ToLower(incarnation) }

// Claim creates the slot of the standby c on the primary there, and returns its name, or "" if it
// gets none. A slot serves one connection, so if a copy of the standby uses it, the standby gets
// another.
func Claim(ctx context.Context, c, there pgsql.Querier, f replstate.Facts) (string, error) {
	own := NameFor(f.Note.RunID + f.Note.Alias)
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
	if has, err := Reserve(ctx, there, slot); !has {
		return "", err
	}
	return slot, nil
}

// Reserve creates a slot unless it exists, and reports whether the server has it now. A slot that
// exceeded the limit is useless, and is replaced.
func Reserve(ctx context.Context, c pgsql.Querier, slot string) (bool, error) {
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

// Abandoned returns the idle slots that the partner used before its current one. Once all other
// members stream, it also returns those that belong to none of them, such as a removed member's.
func Abandoned(f replstate.Facts, a standbys.Connected, others int) (out []string) {
	if len(a.Awaited()) != 1 {
		return nil
	}
	if !a.Streams(a.Awaited()[0]) { // it may be about to use one
		return nil
	}
	var streaming []string
	for _, r := range f.Replicas {
		if name := strings.Replace(r["name"], standbys.ReplicaPrefix, standbys.StandbyPrefix, 1); r["state"] == "streaming" && strings.HasPrefix(name, standbys.StandbyPrefix) {
			streaming = append(streaming, NameFor(standbys.IncarnationOf(name)))
		}
	}
	for _, r := range f.Slots {
		if r["active"] == "t" {
			continue
		}
		unowned := strings.HasPrefix(r["name"], Prefix) && !slices.ContainsFunc(streaming, func(own string) bool { return strings.HasPrefix(r["name"], own) })
		if unowned && others > 0 && len(streaming) >= others || strings.HasPrefix(r["name"], NameFor(standbys.IncarnationOf(a.Awaited()[0]))) {
			out = append(out, r["name"])
		}
	}
	return out
}

// Drop drops those of the named slots that are idle.
func Drop(ctx context.Context, c pgsql.Querier, names []string) error {
	for _, slot := range names {
		if err := c.Do(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND slot_name = "+pgsql.Quote(slot)); err != nil {
			return err
		}
	}
	return nil
}

// DropAll drops all of solevip's slots, even those in use: nobody would drop one after its standby
// is gone.
func DropAll(ctx context.Context, c pgsql.Querier) error {
	return poll.Until(ctx, func() (bool, error) {
		failed := c.Do(ctx, "SELECT pg_drop_replication_slot(slot_name) "+FromOwn+" AND NOT active", "SELECT pg_terminate_backend(active_pid) "+FromOwn+" AND active")
		left, err := c.Row(ctx, "SELECT slot_name "+FromOwn)
		if err != nil || left == nil {
			return true, err
		}
		return false, errors.Join(failed, fmt.Errorf("slot %s is still in use", left["slot_name"]))
	})
}

// Limit returns how many MB of WAL the slots may keep: about a quarter of the free space in pg_wal.
func Limit(data datadir.Dir) uint64 {
	room, _, err := local.Free(data.Path("pg_wal"))
	if err != nil {
		return settings.KeepWAL
	}
	return min(mostWAL, max(settings.LeastWAL, room>>20/4))
}

// Problems reports slots that can fill the disk. The copies are inactive, but advance.
func Problems(ctx context.Context, c pgsql.Querier, f replstate.Facts, copies []string) ([]dbstate.Problem, error) {
	slots, err := c.Rows(ctx, `SELECT slot_name AS name, (slot_type = 'physical' OR pg_is_in_recovery())
		AND NOT active AND restart_lsn IS NOT NULL AS idle
		FROM pg_replication_slots WHERE NOT temporary ORDER BY 1`)
	if err != nil {
		return nil, err
	}
	var out []dbstate.Problem
	for _, r := range slots {
		if r["idle"] == "t" && !strings.HasPrefix(r["name"], Prefix) && !slices.Contains(copies, r["name"]) {
			out = append(out, dbstate.Problem{
				Code: problem.SlotKeepsLog, Text: "the inactive replication slot " + r["name"] + " retains WAL",
				Remedy: "if nothing needs it: SELECT pg_drop_replication_slot(" + pgsql.Quote(r["name"]) + ")",
			})
		}
	}
	if len(slots) > 0 && f.Settings["max_slot_wal_keep_size"] == "-1" {
		var names []string
		for _, r := range slots {
			names = append(names, r["name"])
		}
		out = append(out, dbstate.Problem{
			Code:   problem.SlotKeepsLog,
			Text:   "replication slots have no limit, so a standby that is away fills the disk: " + strings.Join(names, ", "),
			Remedy: "ALTER SYSTEM SET max_slot_wal_keep_size = '10GB'; SELECT pg_reload_conf()",
		})
	}
	return out, nil
}

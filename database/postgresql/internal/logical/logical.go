// Package logical keeps logical replication slots through a move. PostgreSQL 17 and later copy a
// slot that has "failover" to their standbys; this package gives that what it needs, and says which
// slots a move would lose. It never drops a slot that the writer lacks.
package logical

import (
	"context"
	"slices"
	"strings"
)

// Query runs one statement on a server, always in the same session.
type Query func(ctx context.Context, statement string) ([]map[string]string, error)

// Slot is a logical replication slot that is neither temporary nor invalid.
type Slot struct {
	Name     string
	Active   bool
	Failover bool
	// Synced says that it began as the copy of a writer's slot. Only such a one is kept up to date.
	Synced bool
}

// Slots lists a server's. Columns that an older version lacks read as false.
func Slots(ctx context.Context, query Query) ([]Slot, error) {
	rows, err := query(ctx, `SELECT slot_name, active, to_jsonb(s)->>'failover' AS failover, to_jsonb(s)->>'synced' AS synced
		FROM pg_replication_slots AS s WHERE slot_type = 'logical' AND NOT temporary AND slot_name !~ '^pg_[0-9]+_sync_'
		AND (wal_status <> 'lost' AND to_jsonb(s)->>'invalidation_reason' IS NULL OR pg_is_in_recovery() AND to_jsonb(s)->>'synced' = 'false')
		ORDER BY 1`)
	var out []Slot
	for _, r := range rows {
		out = append(out, Slot{Name: r["slot_name"], Active: r["active"] == "t", Failover: r["failover"] == "true", Synced: r["synced"] == "true"})
	}
	return out, err
}

// Server is what one server has that bears on its slots.
type Server struct {
	Slots []Slot
	// settings lacks those that this version doesn't know.
	settings map[string]setting
}

type setting struct {
	value     string
	isDefault bool // no file has it
}

// The settings.
const (
	gate     = "synchronized_standby_slots"
	syncing  = "sync_replication_slots"
	feedback = "hot_standby_feedback"
	ownSlot  = "primary_slot_name"
	source   = "primary_conninfo"
)

// Read changes nothing.
func Read(ctx context.Context, query Query) (Server, error) {
	slots, err := Slots(ctx, query)
	if err != nil {
		return Server{}, err
	}
	rows, err := query(ctx, "SELECT name, setting, source FROM pg_settings WHERE name IN ('"+strings.Join([]string{gate, syncing, feedback, ownSlot, source}, "', '")+"')")
	s := Server{Slots: slots, settings: map[string]setting{}}
	for _, r := range rows {
		s.settings[r["name"]] = setting{r["setting"], r["source"] == "default"}
	}
	return s, err
}

// copiesSlots reports whether this is version 17 or later.
func (s Server) copiesSlots() bool { return s.settings[syncing].value != "" }

// named lists the slots of a kind.
func named(slots []Slot, is func(Slot) bool) (names []string) {
	for _, slot := range slots {
		if is(slot) {
			names = append(names, slot.Name)
		}
	}
	return names
}

func failsOver(slot Slot) bool { return slot.Failover }

func has(slots []Slot, name string, is func(Slot) bool) bool {
	return slices.Contains(named(slots, is), name)
}

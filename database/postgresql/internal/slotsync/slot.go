// Package slotsync keeps the users' replication slots through every move. Each standby has a copy
// of each slot of the primary, and advances it behind the consumer. A promotion keeps the copies
// that are proved to serve their consumers, and reports every other slot as lost.
//
// The package drops only slots that its [record] lists as the cluster's. It never restarts a server:
// it prepares the files of a copy, and the keeper decides when a restart does no harm. The slots of
// solevip's own standbys belong to package slots.
//
// plan.go and watch.go decide, and have no effects. database/README.md gives the reasons.
package slotsync

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// slot is a row of pg_replication_slots. A position or transaction that it lacks is 0.
type slot struct {
	name     string
	database string // of a logical slot
	decodes  string // the database's OID and the plugin; "" for a physical slot
	plugin   string

	active, invalid            bool
	twoPhase, failover, synced bool

	restart, confirmed wal.LSN
	xmin, catalogXmin  uint32
	command            string // with which the connected consumer has begun
}

// The server makes these slots for itself, and so does solevip. From version 19 on, the server has
// the conflict slot wherever a subscription needs it.
var internal = regexp.MustCompile(`^(solevip_(standby|copy)_.*|pg_conflict_detection)$`)

// A subscriber makes such a slot for its first copy of a table, and repeats the copy without it.
var tableSync = regexp.MustCompile(`^pg_\d+_sync_\d+_\d+$`)

func parseSlot(r pgsql.Row) slot {
	s := slot{
		name: r["name"], database: r["database"], decodes: r["decodes"], plugin: r["plugin"], command: r["command"],
		active: r["active"] == "t", invalid: r["invalid"] == "t", twoPhase: r["two_phase"] == "true",
		failover: r["failover"] == "true", synced: r["synced"] == "true",
		xmin: uint32(number(r["xmin"])), catalogXmin: uint32(number(r["catalog_xmin"])),
	}
	s.restart, _ = wal.ParseLSN(r["restart"])
	s.confirmed, _ = wal.ParseLSN(r["confirmed"])
	return s
}

// number returns 0 for NULL.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// listUsers returns the permanent slots that users have made.
func listUsers(rows []pgsql.Row) (out []slot) {
	for _, r := range rows {
		if r["temporary"] != "t" && !internal.MatchString(r["name"]) {
			out = append(out, parseSlot(r))
		}
	}
	return out
}

func find(slots []slot, name string) (slot, bool) {
	if i := slices.IndexFunc(slots, func(s slot) bool { return s.name == name }); i >= 0 {
		return slots[i], true
	}
	return slot{}, false
}

func listNames(slots []slot) (names []string) {
	for _, s := range slots {
		names = append(names, s.name)
	}
	return names
}

func (s slot) isLogical() bool { return s.decodes != "" }

// position is how far the consumer has confirmed.
func (s slot) position() wal.LSN {
	if s.isLogical() {
		return s.confirmed
	}
	return s.restart
}

// selectShared returns those of a primary's slots that every member should have.
func selectShared(slots []slot, rec record) []slot {
	return slices.DeleteFunc(slices.Clone(slots), func(s slot) bool {
		beingCreated := s.isLogical() && s.confirmed == 0
		staysHere := tableSync.MatchString(s.name) || slices.Contains(rec.Own, s.name)
		return s.invalid || beingCreated || staysHere || slices.Contains(rec.Doomed, s.name)
	})
}

// primary is what a standby reads from its primary.
type primary struct {
	timeline string
	at       wal.LSN
	slots    []slot // that the standby should have
	record   record
	// keepsRowsFrom is the oldest transaction whose catalog rows the primary keeps for this standby, or 0.
	keepsRowsFrom uint32
}

const primaryQuery = replstate.SlotsQuery + `;
SELECT left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) AS timeline, pg_current_wal_flush_lsn() AS at,
	convert_from(pg_read_binary_file('` + recordFile + `', 0, 1000000, true), 'SQL_ASCII') AS record`

// readPrimary fails on a server that is no primary. ownSlot is this standby's slot there.
func readPrimary(ctx context.Context, there pgsql.Querier, ownSlot string) (p primary, err error) {
	all, err := there.All(ctx, primaryQuery)
	if err != nil {
		return p, err
	}
	server := all[1][0]
	_ = json.Unmarshal([]byte(server["record"]), &p.record) // a new primary has none yet
	p.timeline, p.slots = server["timeline"], selectShared(listUsers(all[0]), p.record)
	for _, r := range all[0] {
		if s := parseSlot(r); s.name == ownSlot && !s.invalid {
			p.keepsRowsFrom = s.catalogXmin
		}
	}
	p.at, err = wal.ParseLSN(server["at"])
	return p, err
}

// server is the local one.
type server struct {
	replstate.Facts
	major   int
	slots   []slot // the users'
	at      wal.LSN
	segment wal.LSN // the size of a WAL file
}

func describeServer(f replstate.Facts, major int) server {
	s := server{Facts: f, major: major, slots: listUsers(f.Slots)}
	s.at, _ = wal.ParseLSN(f.Server["at"])
	s.segment = wal.LSN(max(number(f.Settings["wal_segment_size"]), 1))
	return s
}

// decodesAsStandby reports whether a standby can create a logical slot. Such a server also
// invalidates a slot when replay removes catalog rows that it needs.
func (s server) decodesAsStandby() bool { return s.major >= 16 }

// limit returns how much WAL a slot may retain, or 0 without a limit.
func (s server) limit() wal.LSN {
	mb := number(s.Settings["max_slot_wal_keep_size"])
	if mb < 0 {
		return 0
	}
	return wal.LSN(max(mb, number(s.Settings["wal_keep_size"]), 1)) << 20
}

package slots

import (
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// conflictSlot is created by the server itself, from version 19 on, wherever a subscription needs it.
const conflictSlot = "pg_conflict_detection"

// ListUsers returns the users' slots that work on a primary, or would work on a standby after its
// promotion. major is the server's version.
func ListUsers(f replstate.Facts, major int) *dbstate.Slots {
	out := new(dbstate.Slots)
	for _, r := range f.Slots {
		own := strings.HasPrefix(r["name"], Prefix) || r["name"] == conflictSlot
		if own || r["temporary"] == "t" || r["invalid"] == "t" {
			continue
		}
		slot := dbstate.Slot{Name: r["name"], Decodes: r["decodes"], Copied: r["failover"] == "true"}
		switch {
		case slot.Decodes == "":
			slot.From = firstSegment(f, r)
		case f.Standby() && major < 16: // nothing tells whether replay has removed rows that it needs
			continue
		case !f.Standby() || r["synced"] != "true":
			at, _ := wal.ParseLSN(r["confirmed"])
			if slot.From = uint64(at); at == 0 && f.Standby() { // it is still being created
				continue
			}
		}
		out.List = append(out.List, slot)
	}
	return out
}

// firstSegment returns where the oldest WAL file of a physical slot begins. A standby's slot that
// reserves nothing can count only on the file that is being replayed.
func firstSegment(f replstate.Facts, slot pgsql.Row) uint64 {
	at, err := wal.ParseLSN(slot["restart"])
	if err != nil && f.Standby() {
		at, _ = wal.ParseLSN(f.Server["at"])
	}
	size, _ := strconv.ParseUint(f.Settings["wal_segment_size"], 10, 64)
	return uint64(at) - uint64(at)%max(size, 1)
}

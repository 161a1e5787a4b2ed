package logical

import (
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
)

// Primary is a server that takes writes.
type Primary struct {
	Server
	// Prefix begins the names of solevip's physical slots.
	Prefix string
	// Waits says that commits wait for a standby. StandbySlot is that one's while it is connected.
	Waits       bool
	StandbySlot string
}

// Problems name the slots that no move keeps.
func (w Primary) Problems() (out []dbstate.Problem) {
	if names := named(w.Slots, func(s Slot) bool { return !s.Failover }); len(names) > 0 {
		remedy := "PostgreSQL 17 and later keep slots that have failover = true"
		if w.copiesSlots() {
			remedy = "give the subscription or the slot failover = true"
		}
		out = append(out, dbstate.Problem{
			Code: problem.SlotNotCopied, Remedy: remedy,
			Text: "a switchover or a failover loses these logical replication slots: " + strings.Join(names, ", "),
		})
	}
	if len(w.Changes()) > 0 {
		out = append(out, dbstate.Problem{Code: problem.SlotNotCopied, Text: gate + " doesn't name the synchronous standby's slot yet", Fixable: true})
	}
	return out
}

// Changes make consumers of logical slots wait for the partner, as commits do. A consumer that is
// ahead of the partner at a failover has rows that are lost, and skips the new writer's first ones.
// An operator's own list stays.
func (w Primary) Changes() []string {
	now, known := w.settings[gate]
	switch wanted := len(named(w.Slots, failsOver)) > 0 && w.Waits; {
	case !known || now.value != "" && !strings.HasPrefix(now.value, w.Prefix):
		return nil
	case !wanted:
		return w.Release(w.Prefix)
	case w.StandbySlot == "" || w.StandbySlot == now.value:
		return nil
	}
	return []string{"ALTER SYSTEM SET " + gate + " = " + pgsql.Quote(w.StandbySlot)}
}

// Release lets consumers go on without a slot whose name has the prefix.
func (s Server) Release(prefix string) []string {
	if !strings.HasPrefix(s.settings[gate].value, prefix) {
		return nil
	}
	return []string{"ALTER SYSTEM RESET " + gate}
}

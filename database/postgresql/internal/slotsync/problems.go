package slotsync

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
)

// overdueTime is how long a standby may lack a slot without an alert, while it is making the copy.
const overdueTime = time.Minute

func (s *Syncer) describeLack(lack dbstate.Slots) []dbstate.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(lack.Names) == 0 {
		s.lacking = time.Time{}
		return nil
	}
	if s.lacking.IsZero() {
		s.lacking = time.Now()
	}
	names := strings.Join(lack.Names, ", ")
	if lack.Copying && time.Since(s.lacking) < overdueTime {
		text := "solevip is copying these replication slots: " + names
		return []dbstate.Problem{{Code: problem.BeingFixed, Text: text}}
	}
	p := dbstate.Problem{Code: problem.SlotNotCopied, Remedy: lack.Remedy, Warns: true}
	p.Text = "this server has no usable copy of these replication slots, so a failover to it loses them: " + names
	switch {
	case p.Remedy != "":
	case lack.NeedsRestart:
		p.Remedy = "restart this server; solevip doesn't during a maintenance, or while commits would have to wait"
	case s.failure != nil:
		p.Remedy = "the last attempt failed: " + s.failure.Error()
	default:
		p.Remedy = "wait until this server has caught up; see the PostgreSQL log"
	}
	return []dbstate.Problem{p}
}

func describeLosses(r record) (out []dbstate.Problem) {
	for _, l := range r.Losses {
		out = append(out, l.describe())
	}
	return out
}

const copyAgain = "create the slot again on the primary, and give its consumer a new copy of the data"

func (l loss) describe() dbstate.Problem {
	p := dbstate.Problem{Code: problem.SlotLost, Remedy: copyAgain, Warns: true}
	switch l.Cause {
	case diverged:
		p.Text = "solevip has dropped the replication slot " + l.Slot +
			", because its consumer has read transactions that a failover removed"
	case unchecked:
		p.Text = "the consumer of the replication slot " + l.Slot +
			" named no position after a failover, so it may have read transactions that the failover removed"
		p.Remedy = "the slot is intact; if the previous primary reports removed transactions, undo them at the consumer"
	default:
		p.Text = "the replication slot " + l.Slot + " is lost, because the new primary had no usable copy of it"
	}
	return p
}

// describeLimits warns while a slot can still be saved, and reports those that the server has given up.
func describeLimits(here server) (out []dbstate.Problem) {
	for _, s := range here.slots {
		drop := "SELECT pg_drop_replication_slot(" + pgsql.Quote(s.name) + ")"
		switch limit := here.limit(); {
		case s.invalid:
			out = append(out, dbstate.Problem{
				Code: problem.SlotLost, Text: "PostgreSQL has invalidated the replication slot " + s.name, Warns: true,
				Remedy: drop + "; then " + copyAgain,
			})
		case limit != 0 && s.restart != 0 && here.at > s.restart+limit/2:
			out = append(out, dbstate.Problem{
				Code: problem.SlotKeepsLog, Warns: true,
				Text: fmt.Sprintf("the replication slot %s retains over half of the %d MB of WAL "+
					"at which it is invalidated", s.name, limit>>20),
				Remedy: "let its consumer catch up, or raise max_slot_wal_keep_size on every member; " +
					"if nothing needs the slot: " + drop,
			})
		}
	}
	return out
}

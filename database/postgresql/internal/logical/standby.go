package logical

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// CopyTime is how long a standby may lack a new slot. An idle one looks for slots every 30 s.
const CopyTime = time.Minute

// Standby is a server that follows the primary.
type Standby struct {
	Server
	// Prefix begins the names of solevip's physical slots.
	Prefix string
	// PrimarySlots are the slots that the primary has.
	PrimarySlots []Slot
}

// Missing are the writer's slots that should survive a move to this server, and would not.
func (s Standby) Missing() []string {
	return named(s.PrimarySlots, func(w Slot) bool {
		return w.Failover && !has(s.Slots, w.Name, func(own Slot) bool { return own.Synced })
	})
}

// superseded are the slots from this server's time as the writer that live on there. While one of
// them exists, the server copies no slot at all.
func (s Standby) superseded() []string {
	return named(s.Slots, func(own Slot) bool {
		return own.Failover && !own.Synced && !own.Active && has(s.PrimarySlots, own.Name, failsOver)
	})
}

// off are the settings that keep the server from copying slots: by default, or because a file says so.
func (s Standby) off(byDefault bool) []string {
	return slices.DeleteFunc([]string{syncing, feedback}, func(name string) bool {
		return s.settings[name].value != "off" || s.settings[name].isDefault != byDefault
	})
}

// Changes switch the copying on where the writer has slots that ask for it.
func (s Standby) Changes() []string {
	out := s.Release(s.Prefix)
	if len(named(s.PrimarySlots, failsOver)) == 0 || len(s.off(false)) > 0 {
		return out
	}
	for _, name := range s.off(true) {
		out = append(out, "ALTER SYSTEM SET "+name+" = on")
	}
	if now := s.settings[source].value; !strings.Contains(now, "dbname=") { // an earlier release wrote it
		out = append(out, "ALTER SYSTEM SET "+source+" = "+pgsql.Quote(now+" dbname=postgres"))
	}
	return out
}

// Problems name the slots that are missing, or left over. Overdue says that some have been missing
// for [CopyTime].
func (s Standby) Problems(overdue bool) (out []dbstate.Problem) {
	if missing := s.Missing(); len(missing) > 0 {
		remedy, passes := s.whyMissing()
		out = append(out, dbstate.Problem{
			Code: problem.SlotNotCopied, Text: "these logical replication slots are not synchronized to the standby, so a switchover or failover loses them: " + strings.Join(missing, ", "),
			Remedy: remedy, Warns: overdue || !passes, LostByMove: true,
		})
	}
	if len(s.Changes())+len(s.superseded()) > 0 {
		out = append(out, dbstate.Problem{Code: problem.SlotNotCopied, Text: "the standby isn't set up yet to synchronize the primary's logical replication slots", Fixable: true})
	}
	for _, name := range named(s.Slots, func(own Slot) bool { return !own.Synced && !own.Active }) {
		if !slices.Contains(s.superseded(), name) {
			out = append(out, dbstate.Problem{
				Code: problem.SlotKeepsLog, Text: "no consumer reads the logical replication slot " + name + ", which retains WAL and dead rows",
				Remedy: "if the slot is left over from a switchover or failover, run there: SELECT pg_drop_replication_slot(" + pgsql.Quote(name) + ")",
			})
		}
	}
	return out
}

// whyMissing says what to do about missing slots, and whether they may come by themselves.
func (s Standby) whyMissing() (remedy string, passes bool) {
	switch off := s.off(false); {
	case len(off) > 0:
		return "set " + strings.Join(off, " and ") + " to on there, and reload the server", false
	case s.settings[ownSlot].value == "":
		return "the standby needs a slot of its own on the primary: limit max_slot_wal_keep_size there, leave room in max_replication_slots, and restart this server", false
	}
	return "a slot is synchronized within 30 s after its consumer has advanced; see the PostgreSQL log", true
}

// Replace puts copies of the writer's slots in the place of the superseded ones. A new copy is only
// of use if it can keep all old rows that the writer's slot needs. So a temporary slot keeps those
// meanwhile, and the copy is ready without waiting for its consumer.
//
// Any error drops a session's temporary slots, so the copies are requested in another session.
func (s Standby) Replace(ctx context.Context, query, another Query) error {
	names := s.superseded()
	if len(names) == 0 {
		return nil
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_, _ = query(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE active_pid = pg_backend_pid()") // or they end with the session
	}()
	for i, name := range names {
		// Without it the copy only takes longer: the slot may be invalid, or there is no room for one more.
		_, _ = query(ctx, fmt.Sprintf("SELECT pg_copy_logical_replication_slot(%s, 'solevip_keeps_rows_%d', true)", pgsql.Quote(name), i))
		if _, err := query(ctx, "SELECT pg_drop_replication_slot("+pgsql.Quote(name)+")"); err != nil {
			return err
		}
	}
	if len(s.off(false)) > 0 {
		return nil
	}
	return awaitCopies(ctx, another, names)
}

// awaitCopies asks for copies for two seconds. Those that take longer show among the problems.
func awaitCopies(ctx context.Context, query Query, names []string) error {
	for range 10 {
		_, _ = query(ctx, "SELECT pg_sync_replication_slots()") // it is refused while the server's own worker runs
		slots, err := Slots(ctx, query)
		if err != nil || !slices.ContainsFunc(names, func(name string) bool { return !has(slots, name, failsOver) }) {
			return err
		}
		if !sleep.For(ctx, 200*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
	return nil
}

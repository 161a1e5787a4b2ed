package postgresql

import (
	"slices"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// lacks returns the names of a primary's slots whose consumers this standby could not serve.
func (n *node) lacks(primary *node) (names []string) {
	own := n.check().Slots
	for _, slot := range primary.check().Slots.List {
		if !own.Serves(slot) {
			names = append(names, slot.Name)
		}
	}
	return names
}

func TestWhichSlotsTheStandbyCanServe(t *testing.T) {
	tier.Lab(t)
	a, b, copies := logicalPair(t)
	lacks := func(want ...string) {
		t.Helper()
		if got := b.lacks(a); !slices.Equal(got, want) {
			t.Fatalf("the standby lacks %q, want %q", got, want)
		}
	}
	a.sessionIn("postgres", "SELECT pg_create_physical_replication_slot('basebackup', true, true)")
	lacks() // neither a temporary slot nor solevip's own

	const early, late = "SELECT pg_create_physical_replication_slot('early', true)",
		"SELECT pg_create_physical_replication_slot('late', true)"
	a.do(early, late, "SELECT pg_create_logical_replication_slot('plain', 'test_decoding')")
	lacks("early", "late", "plain")
	b.do(early, "SELECT pg_create_physical_replication_slot('plain', true)")
	a.do("SELECT pg_switch_wal()", "CHECKPOINT")
	at := a.get("pg_current_wal_flush_lsn()")
	b.await("it has replayed that", func() bool { return b.get("pg_last_wal_replay_lsn() >= '"+at+"'") == "true" })
	b.do("CHECKPOINT", late) // it retains less than the primary's
	lacks("late", "plain")
	a.do("SELECT pg_replication_slot_advance('late', '" + at + "')")
	lacks("plain")

	if a.do("SELECT pg_drop_replication_slot('plain')"); !copies {
		return
	}
	a.do("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', false, false, true)")
	lacks("cdc")
	b.await("the slot is copied", func() bool {
		a.do("SELECT pg_log_standby_snapshot()")
		a.consume("cdc")
		b.slotProblem()
		return b.lacks(a) == nil
	})
	if !b.hasCopyOf("cdc") {
		t.Error("a slot counts that is not ready")
	}
}

package postgresql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// logicalPair is a pair that can have logical slots. It reports whether its version copies them.
func logicalPair(t *testing.T, more ...string) (a, b *node, copies bool) {
	t.Helper()
	a, b = newPair(t, append(more, "wal_level = logical")...)
	return a, b, a.major() >= 17
}

// slotProblem is the first one about logical slots that solevip can't mend. It mends the others,
// as the keeper would.
func (n *node) slotProblem() (found dbstate.Problem) {
	for _, p := range n.Check(n.ctx()).Problems {
		switch {
		case p.Code != problem.SlotNotCopied:
		case p.Fixable:
			must(n.t, n.Fix(n.ctx()))
		case found.Text == "":
			found = p
		}
	}
	return found
}

// consume reads a slot to its end, and returns the numbers of the orders in it.
func (n *node) consume(slot string) []string {
	return strings.Fields(n.get(`SELECT coalesce(string_agg(substring(data FROM 'id\[bigint\]:(\d+)'), ' '), '')
		FROM pg_logical_slot_get_changes('` + slot + `', NULL, NULL)`))
}

func (n *node) hasCopyOf(slot string) bool {
	return n.get("SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary AND slot_name = "+pgsql.Quote(slot)) == "1"
}

func TestASlotWithoutFailoverIsNamed(t *testing.T) {
	tier.Lab(t)
	a, b, _ := logicalPair(t)
	if p := a.slotProblem(); p.Text != "" {
		t.Fatalf("without a slot: %+v", p)
	}
	a.do("SELECT pg_create_logical_replication_slot('plain', 'test_decoding')")
	if p := a.slotProblem(); !strings.HasSuffix(p.Text, ": plain") || p.Breaks || p.LostByMove {
		t.Errorf("the primary reports %+v", p)
	}
	must(t, a.Demote(a.ctx(), false))
	b.takeOver()
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, a.Fix(a.ctx()))
	left := func(p dbstate.Problem) bool { return strings.Contains(p.Remedy, "pg_drop_replication_slot('plain')") }
	if problems := a.Check(a.ctx()).Problems; !slices.ContainsFunc(problems, left) {
		t.Errorf("the former primary dropped its slot, or doesn't name it: %+v", problems)
	}
}

func TestASlotIsNoticedWhileWALLevelIsReplica(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	if a.major() < 19 {
		tier.Skip(t, tier.Inapplicable, "needs PostgreSQL 19 or later, in SOLEVIP_POSTGRESQL")
	}
	a.do("SELECT pg_create_logical_replication_slot('plain', 'test_decoding')",
		"SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', false, false, true)")
	if p := a.slotProblem(); !strings.HasSuffix(p.Text, ": plain") {
		t.Errorf("the primary reports %+v", p)
	}
	b.await("the standby misses the slot", func() bool { return b.slotProblem().LostByMove })
	b.await("the slot is copied", func() bool {
		a.do("SELECT pg_log_standby_snapshot()")
		a.consume("cdc")
		return b.slotProblem().Text == "" && b.hasCopyOf("cdc")
	})
	a.do("INSERT INTO public.orders VALUES (7)")
	must(t, a.Demote(a.ctx(), true))
	b.takeOver()
	b.slotProblem()
	if got := b.consume("cdc"); !slices.Equal(got, []string{"7"}) {
		t.Errorf("the consumer gets the orders %v", got)
	}
}

// The consumer reads nothing between the moves, so no copy can become ready by its progress.
func TestAFailoverSlotSurvivesMoves(t *testing.T) {
	tier.Lab(t)
	primary, standby, copies := logicalPair(t)
	if !copies {
		tier.Skip(t, tier.Inapplicable, "needs PostgreSQL 17 or later, in SOLEVIP_POSTGRESQL")
	}
	primary.do("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', false, false, true)")
	standby.await("the standby misses the slot", func() bool { return standby.slotProblem().LostByMove })
	standby.await("the slot is copied", func() bool {
		primary.do("SELECT pg_log_standby_snapshot()")
		primary.consume("cdc")
		return standby.slotProblem().Text == ""
	})
	const place = "SELECT (restart_lsn, confirmed_flush_lsn, catalog_xmin) FROM pg_replication_slots WHERE slot_name = 'cdc'"
	standby.await("the copy has the consumer's last advance", func() bool { return standby.get(place) == primary.get(place) })
	var want []string
	for move := range 3 {
		primary.slotProblem()
		if gate, slot := primary.get("current_setting('synchronized_standby_slots')"), standby.get("current_setting('primary_slot_name')"); gate != slot {
			t.Errorf("consumers wait for %q, and the standby has the slot %q", gate, slot)
		}
		want = append(want, strconv.Itoa(move))
		primary.do(fmt.Sprintf("INSERT INTO public.orders VALUES (%d)", move))
		must(t, primary.Demote(primary.ctx(), true))
		primary, standby = standby, primary
		primary.takeOver()
		must(t, standby.Start(standby.ctx(), database.Replica))
		must(t, standby.Follow(standby.ctx(), primary.peer, true))
		must(t, primary.EnableSync(primary.ctx(), standby.peer))
		standby.await("the former primary has a copy",
			func() bool { return standby.slotProblem().Text == "" && standby.hasCopyOf("cdc") })
	}
	primary.slotProblem()
	must(t, standby.Kill(standby.ctx()))
	must(t, primary.DisableSync(primary.ctx()))
	primary.slotProblem() // or the consumer would wait for the dead partner
	if got := primary.consume("cdc"); !slices.Equal(got, want) {
		t.Errorf("the consumer gets the orders %v, want %v", got, want)
	}
}

func TestAnOperatorsSettingsForSlotsStay(t *testing.T) {
	tier.Lab(t)
	a, b, copies := logicalPair(t, "hot_standby_feedback = off")
	if !copies {
		tier.Skip(t, tier.Inapplicable, "needs PostgreSQL 17 or later, in SOLEVIP_POSTGRESQL")
	}
	a.do("SELECT pg_create_physical_replication_slot('far')", "ALTER SYSTEM SET synchronized_standby_slots = 'far'", "SELECT pg_reload_conf()",
		"SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', false, false, true)")
	b.await("the standby misses the slot", func() bool { return b.slotProblem().LostByMove })
	must(t, a.Fix(a.ctx()))
	must(t, b.Fix(b.ctx()))
	if p := b.slotProblem(); !p.Warns || !strings.Contains(p.Remedy, "hot_standby_feedback") {
		t.Errorf("the standby reports %+v", p)
	}
	if gate, feedback := a.get("current_setting('synchronized_standby_slots')"), b.get("current_setting('hot_standby_feedback')"); gate != "far" || feedback != "off" {
		t.Errorf("synchronized_standby_slots is %q, and hot_standby_feedback %q", gate, feedback)
	}
}

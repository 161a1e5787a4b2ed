package postgresql

import (
	"errors"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/test/kit/tier"
)

// writeOn fills so many files of the log, and removes all that no slot keeps.
func (n *node) writeOn(files int) {
	n.t.Helper()
	n.do("ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()")
	n.await("a new session has the setting", func() bool { // the postmaster has signalled the checkpointer by then
		c, err := n.conns.connect(n.ctx(), "postgres")
		must(n.t, err)
		defer c.Drop()
		r, err := c.Row(n.ctx(), "SHOW wal_keep_size")
		must(n.t, err)
		return r["wal_keep_size"] == "0"
	})
	for range files {
		n.do("SELECT pg_logical_emit_message(true, 'test', '')", "SELECT pg_switch_wal()", "CHECKPOINT")
	}
}

func (n *node) slots() string {
	return n.get("SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots")
}

func TestASlotKeepsTheLogUpToItsLimit(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do("ALTER SYSTEM SET max_slot_wal_keep_size = '12MB'", "SELECT pg_reload_conf()")
	returnsAfter := func(files int) error {
		must(t, b.Kill(b.ctx()))
		must(t, a.DisableSync(a.ctx()))
		a.writeOn(files)
		must(t, b.Start(b.ctx(), database.Primary)) // it connects to nobody by itself
		return b.Follow(b.ctx(), a.peer, true)
	}
	must(t, returnsAfter(5))
	must(t, a.EnableSync(a.ctx(), b.peer))
	if err := returnsAfter(20); !errors.Is(err, errPurged) {
		t.Fatalf("beyond the limit it follows with %v", err)
	}
	must(t, a.copyTo(b, 0))
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	if got, want := a.slots(), slots.NameFor(b.pg.data().Note().RunID); got != want {
		t.Errorf("the primary has the slots %q, want %q", got, want)
	}
}

func TestANewPrimaryKeepsTheLogForTheOldOne(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	must(t, a.Demote(a.ctx(), false))
	b.takeOver()
	b.writeOn(5)
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, b.EnableSync(b.ctx(), a.peer))
	if old, now := a.slots(), b.slots(); old != "" || now != slots.NameFor(a.pg.data().Note().RunID) {
		t.Errorf("the standby has the slots %q, and the primary %q", old, now)
	}
}

func TestNoSlotWithoutALimit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newNode(t, "a"), newNode(t, "b")
	must(t, a.pg.autoconf().Configure(autoconf.Set("max_slot_wal_keep_size", "-1")))
	a.promote()
	must(t, b.Start(b.ctx(), database.Replica))
	must(t, b.Follow(b.ctx(), a.peer, true))
	if got := a.slots(); got != "" {
		t.Errorf("the primary has the slots %q", got)
	}
}

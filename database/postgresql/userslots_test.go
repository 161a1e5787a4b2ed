package postgresql

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	createPhysical = "SELECT pg_create_physical_replication_slot('barman', true)"
	createLogical  = "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')"
)

func newLogicalPair(t *testing.T, more ...string) (a, b *node) {
	t.Helper()
	return newPair(t, append(more, "wal_level = logical")...)
}

// tend checks a server once, and does for its slots what the keeper would.
func (n *node) tend() (s dbstate.State, restarted bool) {
	n.t.Helper()
	s = n.check()
	if slices.Contains(s.Due, dbstate.SyncSlots) {
		ctx, cancel := context.WithTimeout(n.ctx(), control.TaskLimit)
		defer cancel()
		if err := n.Upkeep(ctx, dbstate.SyncSlots); err != nil {
			n.t.Logf("%s: %v", n.name, err)
		}
	}
	isAboutSlots := func(p dbstate.Problem) bool { return p.Fixable && strings.Contains(p.Text, "slots") }
	if slices.ContainsFunc(s.Problems, isAboutSlots) {
		must(n.t, n.Fix(n.ctx()))
	}
	if s.Slots == nil || !s.Slots.NeedsRestart {
		return s, false
	}
	must(n.t, n.Shutdown(n.ctx()))
	must(n.t, n.Start(n.ctx(), database.Replica))
	return s, true
}

// copySlots returns when this standby lacks no slot, and has nothing left to do.
func (n *node) copySlots(primary *node, meanwhile ...func()) (restarts int) {
	n.t.Helper()
	n.await("the slots are copied", func() bool {
		for _, do := range meanwhile {
			do()
		}
		primary.tend()
		s, restarted := n.tend()
		if restarted {
			restarts++
		}
		time.Sleep(100 * time.Millisecond)
		idle := len(meanwhile) > 0 || !slices.Contains(s.Due, dbstate.SyncSlots)
		return s.Slots != nil && s.Slots.Current && len(s.Slots.Names) == 0 && idle
	})
	return restarts
}

// consume reads a slot to its end, and returns the numbers of the orders in it.
func (n *node) consume(slot string) []string {
	return strings.Fields(n.get(`SELECT coalesce(string_agg(substring(data FROM 'id\[bigint\]:(\d+)'), ' '), '')
		FROM pg_logical_slot_get_changes('` + slot + `', NULL, NULL)`))
}

func (n *node) order(id int) { n.do(fmt.Sprintf("INSERT INTO public.orders VALUES (%d)", id)) }

func (n *node) userSlots() string {
	return n.get("SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots " +
		"WHERE slot_name !~ '^solevip' AND NOT temporary")
}

func (n *node) slotAlert(code problem.Code) string {
	var s dbstate.State
	n.await("the server answers", func() bool { s, _ = n.tend(); return s.Up && s.Log != nil })
	return dbstate.FirstProblem(s, func(p dbstate.Problem) bool { return p.Code == code && p.Warns })
}

func (n *node) returnTo(primary *node) {
	n.t.Helper()
	must(n.t, n.Start(n.ctx(), database.Replica))
	must(n.t, n.Follow(n.ctx(), primary.peer, true))
	must(n.t, primary.EnableSync(primary.ctx(), n.peer))
}

func (n *node) handSlotsTo(standby *node) {
	n.t.Helper()
	must(n.t, n.Demote(n.ctx(), true))
	standby.Expect(dbstate.Expected{HandedOver: true})
	standby.takeOver()
	standby.Expect(dbstate.Expected{})
	n.returnTo(standby)
}

// receive starts pg_recvlogical at a position, and returns it with what it has received so far.
func (n *node) receive(slot, from string) (_ *os.Process, received func() string) {
	bin, err := programs()
	must(n.t, err)
	path := n.t.TempDir() + "/changes"
	out, err := os.Create(path)
	must(n.t, err)
	c := exec.Command("setpriv", "--reuid="+owner(), "--regid="+owner(), "--init-groups", bin+"/pg_recvlogical",
		"-h", n.pg.o.Socket, "-p", strconv.Itoa(int(n.pg.o.Port)), "-U", owner(), "-d", "postgres",
		"-S", slot, "--start", "--startpos", from, "-f", "-")
	c.Dir, c.Stdout, c.Stderr = "/", out, out
	must(n.t, c.Start())
	n.t.Cleanup(func() { c.Process.Kill(); c.Wait(); out.Close() })
	return c.Process, func() string { text, _ := os.ReadFile(path); return string(text) }
}

// The consumers read nothing between the moves, and a catalog changes meanwhile.
func TestIdleSlotsSurviveMoves(t *testing.T) {
	tier.Lab(t)
	primary, standby := newLogicalPair(t)
	primary.do(createPhysical, createLogical, "SELECT pg_create_physical_replication_slot('unused')")
	primary.order(0)
	first := primary.get("SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = 'barman'")
	if restarts := standby.copySlots(primary); restarts > 1 {
		t.Errorf("the standby has restarted %d times", restarts)
	}
	for move := 1; move <= 3; move++ {
		primary.order(move)
		primary.do(fmt.Sprintf("ALTER TABLE public.orders ADD c%d int", move), "VACUUM FULL pg_attribute", "VACUUM")
		primary.handSlotsTo(standby)
		primary, standby = standby, primary
		if restarts := standby.copySlots(primary); restarts > 0 {
			t.Errorf("the former primary has restarted %d times", restarts)
		}
	}
	if got := primary.consume("cdc"); !slices.Equal(got, []string{"0", "1", "2", "3"}) {
		t.Errorf("the consumer gets the orders %v", got)
	}
	if primary.get("SELECT restart_lsn <= '"+first+"' FROM pg_replication_slots WHERE slot_name = 'barman'") != "true" {
		t.Error("the physical slot retains less than it did")
	}
	if alert := primary.slotAlert(problem.SlotLost); alert != "" || primary.userSlots() != "barman cdc unused" {
		t.Errorf("the primary has the slots %q, and reports %q", primary.userSlots(), alert)
	}
}

func TestACopyFollowsItsConsumer(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	a.do(createLogical)
	id := 0
	restarts := b.copySlots(a, func() { id++; a.order(id); a.consume("cdc") })
	if most := map[bool]int{true: 1}[a.major() < 16]; restarts > most {
		t.Errorf("the standby has restarted %d times", restarts)
	}
	b.copySlots(a)
	a.order(1000)
	must(t, a.Kill(a.ctx()))
	b.takeOver()
	if got := b.consume("cdc"); !slices.Equal(got, []string{"1000"}) {
		t.Errorf("the consumer gets the orders %v", got)
	}
}

// The slot's restart position lies among running transactions, which only its snapshot file lists.
func TestACopySkipsNoOpenTransaction(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	a.do(createLogical)
	var open *session
	for id := 1; id <= 4; id++ {
		next, err := a.conns.connect(a.ctx(), "postgres")
		must(t, err)
		defer next.Drop()
		must(t, next.Do(a.ctx(), "BEGIN", fmt.Sprintf("INSERT INTO public.orders VALUES (%d)", id)))
		if open != nil {
			must(t, open.Do(a.ctx(), "COMMIT"))
		}
		open = next
		a.do("CHECKPOINT")
		a.consume("cdc")
	}
	must(t, open.Do(a.ctx(), "COMMIT"))
	b.copySlots(a)
	a.handSlotsTo(b)
	if got := b.consume("cdc"); !slices.Equal(got, []string{"4"}) {
		t.Errorf("the consumer gets the orders %v", got)
	}
}

func TestOnlyCopiesAreDropped(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	b.do("SELECT pg_create_physical_replication_slot('own', true)",
		"SELECT pg_create_physical_replication_slot('both', true)")
	a.sessionIn("postgres", "SELECT pg_create_physical_replication_slot('backup', true, true)")
	a.do(createPhysical, "SELECT pg_create_physical_replication_slot('both', true)",
		"SELECT pg_create_logical_replication_slot('pg_16390_sync_16385_7301', 'pgoutput')")
	has := func(n *node, want string) {
		t.Helper()
		if got := n.userSlots(); got != want {
			t.Fatalf("%s has the slots %q, want %q", n.name, got, want)
		}
	}
	b.copySlots(a)
	has(b, "barman both own")
	a.do("SELECT pg_drop_replication_slot('both')")
	b.copySlots(a)
	has(b, "barman both own")

	must(t, a.Demote(a.ctx(), true))
	b.takeOver()
	b.do("SELECT pg_drop_replication_slot('barman')") // while the previous primary is down
	a.returnTo(b)
	a.copySlots(b)
	has(a, "")
	b.handSlotsTo(a)
	b.copySlots(a)
	has(b, "both own")
	if alert := a.slotAlert(problem.SlotLost) + b.slotAlert(problem.SlotLost); alert != "" {
		t.Error(alert)
	}
}

func TestASlotThatIsMadeAgainGetsANewCopy(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t, "max_prepared_transactions = 5")
	a.do("SELECT pg_create_physical_replication_slot('cdc', true)")
	b.copySlots(a)
	a.do("SELECT pg_drop_replication_slot('cdc')",
		"SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', false, true)")
	b.copySlots(a, func() { a.do("SELECT pg_logical_emit_message(true, 'test', '')"); a.consume("cdc") })
	a.do("BEGIN", "INSERT INTO public.orders VALUES (1)", "PREPARE TRANSACTION 'one'")
	if got := a.consume("cdc"); !slices.Equal(got, []string{"1"}) {
		t.Fatalf("the consumer gets the orders %v", got)
	}
	b.copySlots(a)
	a.handSlotsTo(b)
	b.do("COMMIT PREPARED 'one'")
	got := b.get(`SELECT string_agg(data, ';') FROM pg_logical_slot_get_changes('cdc', NULL, NULL, 'include-xids', '0')
		WHERE data ~ 'one|orders'`)
	if got != "COMMIT PREPARED 'one'" {
		t.Errorf("the consumer gets %q", got)
	}
}

func TestAFailoverChecksTheConsumersPosition(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	for _, name := range []string{"ahead", "behind", "blind"} {
		a.do("SELECT pg_create_logical_replication_slot(" + pgsql.Quote(name) + ", 'test_decoding')")
	}
	b.copySlots(a)
	must(t, a.DisableSync(a.ctx())) // so that no version holds the consumers back
	b.copySlots(a)
	behind := a.get("pg_current_wal_flush_lsn()")
	a.order(1)
	a.do(createLogical) // the standby knows of it, and has no copy yet
	at := a.get("pg_current_wal_flush_lsn()")
	b.await("it has replayed that", func() bool { return b.get("pg_last_wal_replay_lsn() >= '"+at+"'") == "true" })
	b.await("it knows of the slot", func() bool {
		b.tend()
		record, _ := b.pg.data().Read("solevip.slots")
		return strings.Contains(string(record), "cdc")
	})
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	a.order(2)
	ahead := a.get("pg_current_wal_flush_lsn()")
	must(t, a.Kill(a.ctx()))
	b.takeOver()
	b.order(3)
	reports := func(texts ...string) {
		t.Helper()
		b.await("it reports "+texts[0], func() bool {
			s, _ := b.tend()
			return slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool {
				fits := strings.Contains(p.Text, texts[0]) && strings.Contains(p.Text, texts[1])
				return p.Code == problem.SlotLost && p.Warns && fits
			})
		})
	}
	reports("cdc", "no usable copy")
	_, good := b.receive("behind", behind)
	b.receive("ahead", ahead)
	b.receive("blind", "0/0")
	reports("ahead", "has dropped")
	reports("blind", "may have read")
	b.await("the other consumer gets the orders", func() bool {
		return strings.Contains(good(), "id[bigint]:1") && strings.Contains(good(), "id[bigint]:3")
	})
	b.await("the slot is gone", func() bool { b.tend(); return b.userSlots() == "behind blind" })
	b.do(createLogical, "SELECT pg_create_logical_replication_slot('ahead', 'test_decoding')")
	b.await("new slots end their alerts",
		func() bool { return strings.Contains(b.slotAlert(problem.SlotLost), "blind") })
}

func TestASubscriberWithARemovedRowLosesItsSlot(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	must(t, a.DisableSync(a.ctx())) // so that no version holds the subscriber back
	subscriber := newNode(t, "subscriber")
	subscriber.promote()
	at := func(n *node) string {
		return fmt.Sprintf("'host=%s port=%d dbname=postgres'", n.pg.o.Socket, n.pg.o.Port)
	}
	a.do("CREATE PUBLICATION feed FOR TABLE public.orders")
	subscriber.do("CREATE SUBSCRIPTION feed CONNECTION " + at(a) + " PUBLICATION feed")
	subscriber.await("the table is copied",
		func() bool { return subscriber.get("SELECT srsubstate FROM pg_subscription_rel") == "r" })
	b.copySlots(a, func() { a.do("SELECT pg_logical_emit_message(true, 'test', '')") })
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	a.order(1)
	subscriber.await("it has the row", func() bool { return subscriber.get("SELECT id FROM public.orders") == "1" })
	must(t, a.Kill(a.ctx()))
	b.takeOver()
	b.order(2) // at the position that the subscriber has passed
	if got := b.userSlots(); got != "feed" {
		t.Fatalf("the new primary has the slots %q", got)
	}
	beforeDrop, err := b.probe.conns.facts(b.ctx())
	must(t, err)
	subscriber.do("ALTER SUBSCRIPTION feed CONNECTION " + at(b))
	b.await("the slot is dropped", func() bool { b.tend(); return b.userSlots() == "" })
	if alert := b.slotAlert(problem.SlotLost); !strings.Contains(alert, "has dropped") {
		record, err := b.pg.data().Read("solevip.slots")
		t.Errorf("the alert is %q, and the record is %s (%v)", alert, record, err)
	}
	overtaken := b.probe.slots.Check(b.ctx(), b.probe.conns.checks, beforeDrop).Problems
	if !slices.ContainsFunc(overtaken, func(p dbstate.Problem) bool { return p.Code == problem.SlotLost }) {
		t.Errorf("a check that began before the drop reports %v", overtaken)
	}
}

func TestAStalledConsumerStallsNoSwitchover(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	a.do(createLogical)
	b.copySlots(a)
	consumer, _ := a.receive("cdc", "0/0")
	a.await("the consumer streams",
		func() bool { return a.get("SELECT active FROM pg_replication_slots WHERE slot_name = 'cdc'") == "true" })
	must(t, consumer.Signal(syscall.SIGSTOP))
	a.do("INSERT INTO public.orders SELECT id, repeat('x', 1000) FROM generate_series(1, 2000) AS id")
	a.handSlotsTo(b)
	if got := b.consume("cdc"); len(got) != 2000 {
		t.Errorf("the consumer gets %d orders", len(got))
	}
}

// Release 0.5.0 has left the copies to the server.
func TestACopyThatTheServerHasSynchronizedIsTakenOver(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	if a.major() < 17 {
		tier.Skip(t, tier.Inapplicable, "needs PostgreSQL 17 or later, in SOLEVIP_POSTGRESQL")
	}
	b.do("ALTER SYSTEM SET sync_replication_slots = on", "ALTER SYSTEM SET hot_standby_feedback = on",
		"SELECT pg_reload_conf()")
	a.do("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', false, false, true)")
	synced := func() bool {
		return b.get("SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") == "1"
	}
	b.await("the server has copied the slot", func() bool {
		a.do("SELECT pg_log_standby_snapshot()")
		a.consume("cdc")
		return synced()
	})
	a.order(1)
	restarts := 0
	b.await("the copy is solevip's", func() bool { restarts += b.copySlots(a); return !synced() })
	if restarts > 1 {
		t.Errorf("the standby has restarted %d times", restarts)
	}
	a.handSlotsTo(b)
	if got := b.consume("cdc"); !slices.Equal(got, []string{"1"}) {
		t.Errorf("the consumer gets the orders %v", got)
	}
}

func TestConsumersWaitForTheStandby(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	if a.major() < 17 {
		tier.Skip(t, tier.Inapplicable, "needs PostgreSQL 17 or later, in SOLEVIP_POSTGRESQL")
	}
	a.do(createLogical)
	_, received := a.receive("cdc", "0/0")
	streams := func() bool { return a.get("SELECT active FROM pg_replication_slots WHERE slot_name = 'cdc'") == "true" }
	a.await("the consumer streams", streams)
	a.await("the slot is held back", func() bool {
		a.tend()
		return a.get("SELECT failover FROM pg_replication_slots WHERE slot_name = 'cdc'") == "true"
	})
	a.await("the consumer is back", streams)
	must(t, b.Kill(b.ctx()))
	a.do("SET synchronous_commit = local", "INSERT INTO public.orders VALUES (7)", "RESET synchronous_commit")
	a.await("the consumer waits", func() bool {
		a.tend()
		return a.get("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'WaitForStandbyConfirmation'") == "1"
	})
	if strings.Contains(received(), "id[bigint]:7") {
		t.Error("the consumer has a commit that the standby lacks")
	}
	must(t, a.DisableSync(a.ctx()))
	a.await("the consumer goes on", func() bool { a.tend(); return strings.Contains(received(), "id[bigint]:7") })
}

func TestIdleSlotsSurviveARewindAndARebuild(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	a.do(createPhysical, createLogical)
	a.order(1)
	b.copySlots(a)
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	a.do("SELECT pg_create_physical_replication_slot('late', true)", "CHECKPOINT")
	must(t, a.Demote(a.ctx(), false))
	b.takeOver()
	b.tend()
	life := a.pg.data().Note().RunID
	a.returnTo(b)
	if a.pg.data().Note().RunID == life {
		t.Fatal("the former primary was not rewound")
	}
	if restarts := a.copySlots(b); restarts > 0 || a.userSlots() != "barman cdc" {
		t.Errorf("after the rewind and %d restarts, it has the slots %q", restarts, a.userSlots())
	}
	if alert := a.slotAlert(problem.SlotLost); !strings.Contains(alert, "late") {
		t.Errorf("of the slot that was never copied, it reports %q", alert)
	}

	b.order(2)
	b.writeOn(3) // the new copy lacks the WAL that the consumers need
	must(t, b.DisableSync(b.ctx()))
	must(t, b.copyTo(a, 0))
	a.returnTo(b)
	a.copySlots(b)
	b.handSlotsTo(a)
	if got := a.consume("cdc"); !slices.Equal(got, []string{"1", "2"}) || a.userSlots() != "barman cdc" {
		t.Errorf("the consumer gets the orders %v, and the slots are %q", got, a.userSlots())
	}
}

func TestAnAlertComesBeforeTheLimit(t *testing.T) {
	tier.Lab(t)
	a, _ := newPair(t)
	a.do("ALTER SYSTEM SET max_slot_wal_keep_size = '12MB'", "CHECKPOINT", createPhysical)
	a.writeOn(2)
	if alert := a.slotAlert(problem.SlotKeepsLog); alert != "" {
		t.Errorf("far from the limit: %s", alert)
	}
	a.writeOn(6)
	alert := a.slotAlert(problem.SlotKeepsLog)
	if !strings.Contains(alert, "barman") || a.slotAlert(problem.SlotLost) != "" {
		t.Errorf("near the limit: %q", alert)
	}
	a.writeOn(8)
	if alert := a.slotAlert(problem.SlotLost); !strings.Contains(alert, "barman") {
		t.Errorf("beyond the limit: %q", alert)
	}
}

func TestAnOperatorsSettingsForSlotsStay(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t, "hot_standby_feedback = off")
	if a.major() >= 17 {
		a.do("SELECT pg_create_physical_replication_slot('far')",
			"ALTER SYSTEM SET synchronized_standby_slots = 'far'", "SELECT pg_reload_conf()")
	}
	a.do(createLogical)
	if a.major() < 16 {
		b.await("the standby names the setting", func() bool {
			s, _ := b.tend()
			return s.Up && strings.Contains(s.Slots.Remedy, "hot_standby_feedback") &&
				b.slotAlert(problem.SlotNotCopied) != ""
		})
	} else {
		b.await("the standby makes its copy",
			func() bool { a.tend(); b.tend(); return strings.Contains(b.userSlots(), "cdc") })
	}
	gate := a.get("coalesce(current_setting('synchronized_standby_slots', true), 'far')")
	if feedback := b.get("current_setting('hot_standby_feedback')"); gate != "far" || feedback != "off" {
		t.Errorf("synchronized_standby_slots is %q, and hot_standby_feedback %q", gate, feedback)
	}
}

// A server always starts as a standby. After db init or an upgrade, it may have no record by then.
func TestSlotsOfAPrimaryThatRestartedUnseenAreCopied(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do(createPhysical)
	must(t, a.Shutdown(a.ctx()))
	a.promote()
	must(t, a.EnableSync(a.ctx(), b.peer))
	b.copySlots(a)
	if got := b.userSlots(); got != "barman" {
		t.Errorf("the standby has the slots %q", got)
	}
}

// The primary never lowers the horizon that a standby's feedback has set.
func TestAnIdleSlotIsCopiedBesideABusyOne(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	a.do(createLogical)
	b.copySlots(a)
	a.do("SELECT pg_create_logical_replication_slot('idle', 'test_decoding')")
	var want []string
	a.await("the busy slot's copy has raised the horizon", func() bool {
		a.order(len(want))
		want = append(want, strconv.Itoa(len(want)))
		a.do("CHECKPOINT")
		a.consume("cdc")
		b.do("SELECT pg_replication_slot_advance('cdc', pg_last_wal_replay_lsn())", "SELECT pg_reload_conf()")
		return a.get(`SELECT bool_or(age(own.catalog_xmin) < age(idle.catalog_xmin))
			FROM pg_replication_slots AS own, pg_replication_slots AS idle
			WHERE own.slot_name ~ '^solevip' AND idle.slot_name = 'idle'`) == "true"
	})
	a.do("ALTER TABLE public.orders ADD later int", "VACUUM")
	b.copySlots(a)
	a.handSlotsTo(b)
	if got := b.consume("idle"); !slices.Equal(got, want) {
		t.Errorf("the consumer gets the orders %v, want %v", got, want)
	}
}

// awaitReadyForMove waits as a planned move does. The last check's task comes too late for the move.
func (n *node) awaitReadyForMove() {
	n.t.Helper()
	n.await("a planned move may go ahead", func() bool {
		s := n.Server.Check(n.ctx()).Slots // this starts no task
		if s != nil && s.Current && s.Copying {
			must(n.t, n.Upkeep(n.ctx(), dbstate.SyncSlots))
		}
		return s != nil && s.Current && !s.Copying
	})
}

func TestAConsumerThatReturnsBetweenTwoMovesKeepsItsSlot(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	a.do(createLogical)
	b.copySlots(a)
	a.handSlotsTo(b)
	a.copySlots(b)
	b.order(1)
	b.consume("cdc")
	position := b.get("SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 'cdc'")
	b.tend()
	a.awaitReadyForMove()
	b.handSlotsTo(a)
	a.order(2)
	_, received := a.receive("cdc", position)
	a.await("the consumer goes on", func() bool { return strings.Contains(received(), "id[bigint]:2") })
	if alert := a.slotAlert(problem.SlotLost); alert != "" || a.userSlots() != "cdc" {
		t.Errorf("the primary has the slots %q, and reports %q", a.userSlots(), alert)
	}
}

func TestAMoveBringsNoDroppedSlotBack(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do(createPhysical)
	b.copySlots(a)
	if !b.check().Slots.HasCopies {
		t.Error("the standby reports no copies")
	}
	a.do("SELECT pg_drop_replication_slot('barman')")
	b.awaitReadyForMove()
	a.handSlotsTo(b)
	if got := b.userSlots(); got != "" {
		t.Errorf("the new primary has the slots %q", got)
	}
}

func TestADetachDropsOnlyTheCopies(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	b.do("SELECT pg_create_physical_replication_slot('own', true)")
	a.do(createPhysical, createLogical)
	b.copySlots(a)
	b.upkeep.Stop()
	a.detach(true)
	b.detach(false)
	must(t, b.Kill(b.ctx()))
	must(t, tool.Control(b.ctx(), b.pg.o.Control, "start"))
	// The node's own Check would start tasks, and the keeper starts none on a detached server.
	b.await("the server has restarted", func() bool { return b.Server.Check(b.ctx()).Up })
	if primary, replica := a.userSlots(), b.userSlots(); primary != "barman cdc" || replica != "own" {
		t.Errorf("the primary has the slots %q, and the replica %q", primary, replica)
	}
	if b.get("current_setting('hot_standby_feedback')") != "off" {
		t.Error("the replica still delays the primary's vacuum")
	}
}

func TestNoSessionForACopyOutlastsAManualPromotion(t *testing.T) {
	tier.Lab(t)
	a, b := newLogicalPair(t)
	a.do("CREATE DATABASE shop")
	shop := a.sessionIn("shop", createLogical)
	b.copySlots(a)
	must(t, shop.Do(a.ctx(), "CREATE TABLE public.later ()", "SELECT pg_logical_slot_get_changes('cdc', NULL, NULL)"))
	b.copySlots(a)
	hasSession := func() bool { return b.get("SELECT count(*) FROM pg_stat_activity WHERE datname = 'shop'") != "0" }
	b.await("the standby keeps a session", func() bool { b.tend(); return hasSession() })
	b.do("SELECT pg_promote()")
	b.tend()
	b.do("SET synchronous_commit = local", "DROP DATABASE shop")
}

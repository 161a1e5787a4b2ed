package mariadb

import (
	"errors"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestScheduledEvents run on the writer alone, as the user who made them, whichever server that is.
func TestScheduledEvents(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	a.do("SET GLOBAL event_scheduler = ON", "GRANT EVENT ON shop.* TO app@localhost", "CREATE TABLE shop.ticks (server INT, who VARCHAR(80)) ENGINE = InnoDB",
		"CREATE DEFINER = app@localhost EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.ticks VALUES (@@server_id, CURRENT_USER())",
		"CREATE EVENT shop.`off` ON SCHEDULE EVERY 1 SECOND DISABLE DO INSERT INTO shop.ticks VALUES (-1, '')")
	must(t, a.EnableSync(a.ctx(), b.peer))
	ticks := func(n *node, server string) bool {
		return n.get("SELECT COUNT(*) FROM shop.ticks WHERE who = 'app@localhost' AND server = "+server) != "0"
	}
	a.await("the event runs, and is noted", func() bool {
		a.check()
		return ticks(a, "1") && a.get("SELECT COUNT(*) FROM solevip.event") == "2"
	})
	must(t, a.Demote(a.ctx(), false))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	must(t, a.Follow(a.ctx(), b.peer, true))
	b.await("the event runs on the new primary", func() bool { return ticks(b, "2") })

	// The former writer, started by somebody who knows nothing of us, would write past read_only by
	// an event of root's.
	must(t, b.EnableSync(b.ctx(), a.peer))
	a.await("it knows that the event runs elsewhere", func() bool {
		return a.get("SELECT status FROM information_schema.events WHERE event_name = 'tick'") == "SLAVESIDE_DISABLED"
	})
	if a.get("SELECT @@event_scheduler") != "OFF" {
		t.Error("a closed server runs events")
	}
	if b.get("SELECT status FROM information_schema.events WHERE event_name = 'off'") == "ENABLED" {
		t.Error("an event that was off runs")
	}
	must(t, b.Kill(b.ctx()))
	must(t, b.Start(b.ctx(), database.Primary))
	if b.get("SELECT @@event_scheduler") != "OFF" {
		t.Error("a server that starts runs events")
	}
	must(t, b.Promote(b.ctx(), false))
	if b.get("SELECT @@event_scheduler") != "ON" {
		t.Error("no events run after a restart")
	}
}

// A drain stops the scheduler while the server is still writable. The next primary must start it.
func TestADrainIsNotRecordedAsEventsOff(t *testing.T) {
	tier.Lab(t)
	a, _ := newPair(t)
	a.do("SET GLOBAL event_scheduler = ON")
	must(t, a.Upkeep(a.ctx(), dbstate.RecordEvents))
	must(t, a.Drain(a.ctx()))
	a.do("SET GLOBAL read_only = OFF") // as in the middle of the drain
	if err := a.Upkeep(a.ctx(), dbstate.RecordEvents); err == nil || a.get("SELECT COUNT(*) FROM solevip.event") != "1" {
		t.Errorf("events were recorded during a drain: %v", err)
	}
	must(t, a.UndoDemote(a.ctx()))
	must(t, a.Upkeep(a.ctx(), dbstate.RecordEvents))
}

func TestEventsAreNotRecordedWhileNobodyAcknowledges(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	b.do("STOP SLAVE")
	a.await("no replica is connected", func() bool {
		return a.get("SELECT COUNT(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'") == "0"
	})
	a.upkeep.Stop()
	must(t, a.Promote(a.ctx(), true))
	a.do("SET GLOBAL event_scheduler = ON")
	if err := a.Upkeep(a.ctx(), dbstate.RecordEvents); !errors.Is(err, mysqlbase.ErrWouldWait) ||
		a.check().Waiting > 0 {
		t.Errorf("a commit may block the first base backup: %v", err)
	}
}

func TestAnAdoptedServerKeepsItsScheduler(t *testing.T) {
	tier.Lab(t)
	a, _ := newServers(t)
	for _, scheduler := range []struct{ is, rows string }{{"ON", "1"}, {"OFF", "0"}} {
		a.do("SET GLOBAL event_scheduler = " + scheduler.is)
		must(t, a.Promote(a.ctx(), false))
		if is, rows := a.get("SELECT @@event_scheduler"), a.get("SELECT COUNT(*) FROM solevip.event"); is != scheduler.is || rows != scheduler.rows {
			t.Errorf("the scheduler was %s, and is %s with %s rows recorded", scheduler.is, is, rows)
		}
	}
}

// The servers ignore the character set that a client asks for, as many do that serve old applications.
func TestEventsInOtherCharacterSets(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "--character-set-server=gbk", "--skip-character-set-client-handshake")
	const definer = "app@localhost"
	a.do("SET GLOBAL event_scheduler = ON", "CREATE USER `jürgen`@localhost",
		"CREATE DEFINER = `jürgen`@localhost EVENT shop.his ON SCHEDULE EVERY 1 DAY DO DO 1",
		"CREATE DATABASE `店`", "USE `店`", "SET NAMES latin1", "CREATE EVENT far ON SCHEDULE EVERY 1 DAY DO DO 1",
		"SET NAMES utf8mb4", "USE shop")
	for _, e := range drivertest.ForeignEvents {
		a.do(e.Create(definer)...)
	}
	a.upkeep.Stop()
	must(t, a.Upkeep(a.ctx(), dbstate.RecordEvents))
	recorded := a.get("SELECT @@gtid_binlog_pos")
	if must(t, a.Upkeep(a.ctx(), dbstate.RecordEvents)); a.get("SELECT @@gtid_binlog_pos") != recorded {
		t.Error("the same events were recorded again")
	}
	must(t, a.Demote(a.ctx(), false))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	for _, e := range drivertest.ForeignEvents {
		b.await(e.Name+" is enabled", func() bool { return b.get(e.Enabled(definer)) == "1" })
	}
	b.await("the definer stays", func() bool {
		return b.get(drivertest.ForeignEvent{Charset: "utf8mb4", Name: "his"}.Enabled("jürgen@localhost")) == "1"
	})
	if found := text(b.surveyed()); !strings.Contains(found, "disabled on the primary: `店`.`far` ->") {
		t.Errorf("an event whose schema latin1 can't name: %s", found)
	}
	must(t, a.Follow(a.ctx(), b.peer, true))
	a.await("it has applied those statements", func() bool {
		return a.get("SELECT @@gtid_slave_pos") == b.get("SELECT @@gtid_binlog_pos")
	})
}

func TestAKilledSwitchoverLeavesTheSchedulerOn(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	scheduler := func(n *node, want, when string) {
		t.Helper()
		n.await("the events are recorded", func() bool { return n.Upkeep(n.ctx(), dbstate.RecordEvents) == nil })
		got := n.get("SELECT CONCAT(@@event_scheduler, ' ', COUNT(*)) FROM solevip.event")
		if got != want {
			t.Fatalf("%s, the scheduler and its record are %q, want %q", when, got, want)
		}
	}
	for name, leftBehind := range map[string]func(){
		"writable":  func() { a.do("SET GLOBAL read_only = OFF") }, // as in the middle of the drain
		"read-only": func() { must(t, a.Promote(a.ctx(), true)) },
	} {
		a.do("SET GLOBAL event_scheduler = ON") // too recently to be recorded
		must(t, a.Drain(a.ctx()))
		a.reload(dbstate.Expected{Standby: b.peer, Members: []dbstate.Peer{b.peer}})
		leftBehind()
		scheduler(a, "ON 1", "after a drain that left the server "+name)
		a.do("SET GLOBAL event_scheduler = OFF")
		scheduler(a, "OFF 0", "after an operator has turned it off")
	}

	t.Log("a completed switchover leaves nothing to restore")
	a.do("SET GLOBAL event_scheduler = ON")
	for _, move := range [][2]*node{{a, b}, {b, a}} {
		from, to := move[0], move[1]
		must(t, from.Demote(from.ctx(), true))
		_, err := to.CatchUp(to.ctx())
		must(t, err)
		must(t, to.Promote(to.ctx(), false))
		must(t, from.Follow(from.ctx(), to.peer, true))
		scheduler(to, "OFF 0", "on the next primary")
	}
}

package mariadb

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestDemote: whatever clients do, soon nobody writes any more; and it can be taken back.
func TestDemote(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do("INSERT INTO shop.orders SELECT seq + 5000000, 'a' FROM (WITH RECURSIVE r AS (SELECT 1 AS seq UNION ALL SELECT seq + 1 FROM r WHERE seq < 200) SELECT seq FROM r) AS s")
	for _, row := range []struct {
		name, user string
		statements []string
		last       string // is still running when the server is closed
	}{
		{"a long update", "app", nil, "UPDATE shop.orders SET who = SLEEP(1) WHERE id > 5000000"},
		{"locked tables", "app", []string{"LOCK TABLES shop.orders WRITE"}, "SELECT SLEEP(1000)"},
		{"an administrator", "root", nil, "SELECT SLEEP(1000)"},
		{"an idle transaction", "app", []string{"START TRANSACTION", "INSERT INTO shop.orders VALUES (6000000, 'idle')"}, "SELECT SLEEP(1000)"},
		{"a global read lock", "root", []string{"FLUSH TABLES WITH READ LOCK"}, "SELECT SLEEP(1000)"},
	} {
		run, orders := a.host.Find(), a.shop(3)
		if row.name != "a global read lock" {
			orders.more(10)
		}
		client := a.client(row.user)
		for _, text := range row.statements {
			_, err := client.Exec(text)
			must(t, err)
		}
		ended := make(chan error, 1)
		go func() { _, err := client.Exec(row.last); ended <- err }()
		a.await("the client is busy", func() bool {
			return a.get("SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'User sleep'") == "1"
		})
		must(t, a.Demote(a.ctx(), false))
		if a.host.Find() != run {
			t.Fatalf("%s: the server was killed", row.name)
		}
		if err := <-ended; err == nil {
			t.Errorf("%s goes on", row.name)
		}
		before := orders.count()
		if _, err := a.client("app").Exec("INSERT INTO shop.orders VALUES (7000000, 'late')"); err == nil || !strings.Contains(err.Error(), "read-only") {
			t.Errorf("%s: a write after the server was closed: %v", row.name, err)
		}
		must(t, a.Demote(a.ctx(), false)) // again
		if orders.count() > before+3 {
			t.Errorf("%s: orders are accepted", row.name)
		}
		must(t, a.UndoDemote(a.ctx()))
		orders.more(10)
		orders.stop()
	}

	xa := a.client("app")
	for _, text := range []string{"XA START 'x'", "INSERT INTO shop.orders VALUES (8000000, 'xa')", "XA END 'x'", "XA PREPARE 'x'"} {
		_, err := xa.Exec(text)
		must(t, err)
	}
	must(t, a.Demote(a.ctx(), false))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	b.do("XA COMMIT 'x'")
	if b.get("SELECT who FROM shop.orders WHERE id = 8000000") != "xa" {
		t.Error("the prepared transaction is lost")
	}
	if err := a.UndoDemote(a.ctx()); err != nil {
		t.Error(err) // nothing says here that somebody else is the writer
	}
}

// TestPatientDemote: a planned move waits for a long write, or ends with everything as it was.
func TestPatientDemote(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "--event-scheduler=ON")
	a.do("SET GLOBAL event_scheduler = ON", "INSERT INTO shop.orders VALUES (1000000, 'a')")
	client, ended := a.client("app"), make(chan error, 1)
	write := func(seconds int) {
		go func() {
			_, err := client.Exec("UPDATE shop.orders SET who = SLEEP(?) WHERE id = 1000000", seconds)
			ended <- err
		}()
		a.await("a write has begun", func() bool {
			return a.get("SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'User sleep'") == "1"
		})
	}
	write(1000)
	ctx, cancel := context.WithTimeout(a.ctx(), 3*time.Second)
	defer cancel()
	if err := a.Demote(ctx, true); err == nil {
		t.Error("closed, though a write goes on")
	} else {
		t.Log(err)
	}
	must(t, a.UndoDemote(a.ctx()))
	if got := a.get("SELECT CONCAT(@@read_only, @@event_scheduler)"); got != "OFFON" {
		t.Errorf("after it was taken back there is %s", got)
	}
	orders := a.shop(2)
	orders.more(10)
	a.do("KILL QUERY " + a.get("SELECT id FROM information_schema.processlist WHERE state = 'User sleep'"))
	<-ended

	write(2)
	must(t, a.Demote(a.ctx(), true))
	if err := <-ended; err != nil {
		t.Errorf("a write that had begun ends with %v", err)
	}
	if got := a.get("SELECT CONCAT(@@read_only, @@event_scheduler)"); got != "ONOFF" {
		t.Errorf("after it was closed there is %s", got)
	}
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	b.has(orders)
}

// TestChangedTableThatWaited: the server refuses to remove it when it starts as a replica. It
// starts with everything, and that is extra.
func TestChangedTableThatWaited(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	b.do("STOP SLAVE IO_THREAD")
	before := a.get("SELECT @@gtid_binlog_pos")
	for _, text := range []string{"INSERT INTO shop.orders VALUES (1, 'late')", "CREATE TABLE shop.late (id INT) ENGINE = InnoDB"} {
		client := a.client("root")
		go client.Exec(text)
		a.await("it waits", func() bool { return a.get("SELECT @@gtid_binlog_pos") != before })
		before = a.get("SELECT @@gtid_binlog_pos")
	}
	must(t, a.Kill(a.ctx()))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	must(t, a.Start(a.ctx(), database.Replica))
	var errant *database.Errant
	if err := a.Follow(a.ctx(), b.peer, true); !errors.As(err, &errant) {
		t.Errorf("it follows with a table of its own: %v", err)
	}
	if a.check().Writable {
		t.Error("it is open")
	}
}

//go:build linux

package mariadb

import (
	"context"
	"errors"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/tier"
)

func TestWhichEventsAreHarmless(t *testing.T) {
	for _, row := range []struct {
		kind, info string
		harmless   bool
	}{
		{"Query", "use `shop`; /* nightly */ optimize table orders", true},
		{"Query", "FLUSH PRIVILEGES", true},
		{"Query", "ANALYZE UPDATE orders SET who = ''", false},
		{"Query", "/*! DELETE FROM t WHERE */ flush", false},
		{"Query", "REPAIR TABLE orders", false},
		{"Table_map", "table_id: 9 (solevip.heartbeat)", true},
		{"Table_map", "table_id: 9 (notsolevip.heartbeat)", false},
		{"Write_rows_v1", "table_id: 9", false},
	} {
		if isHarmless(row.kind, row.info) != row.harmless {
			t.Errorf("%+v", row)
		}
	}
}

// TestHarmlessTransactions: maintenance on the partner and a heartbeat that nobody confirmed cost
// neither a kill nor a new copy. A write of an administrator's isn't passed over.
func TestHarmlessTransactions(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "--binlog-format=ROW")
	stopsAt := func(n, writer *node, beat uint64, statements ...string) database.Problem {
		t.Helper()
		n.do(statements...)
		writer.beat(beat)
		n.await("the applier stops", func() bool { return !n.look().Applying })
		return n.problem("SQL thread failed")
	}
	life := b.look().Life
	if p := stopsAt(b, a, 1, "ANALYZE TABLE shop.orders", "FLUSH BINARY LOGS", "OPTIMIZE TABLE shop.orders", "FLUSH PRIVILEGES"); !p.Breaks || !p.Mendable {
		t.Errorf("after ANALYZE TABLE: %+v", p)
	}
	b.await("it is mended", func() bool { must(t, b.Mend(b.ctx())); return b.look().Applying })
	b.awaitHeartbeat(1)
	b.awaitSound()
	if b.look().Life != life {
		t.Error("the relay log is gone")
	}

	t.Log("it follows anew with those in its log's state")
	b.do("STOP SLAVE", "RESET SLAVE ALL", "FLUSH BINARY LOGS", "PURGE BINARY LOGS TO 'binlog.000003'")
	must(t, b.Follow(b.ctx(), a.peer, true))

	t.Log("a take-over mends it, too; the writer is closed while its heartbeat waits")
	for range 5 { // or the numbers of b's own transactions would still be ahead
		a.beat(1)
	}
	b.await("all is applied", func() bool { return b.get("SELECT @@gtid_slave_pos") == a.get("SELECT @@gtid_binlog_pos") })
	stopsAt(b, a, 2, "ANALYZE TABLE shop.orders")
	_, err := b.Complete(b.ctx())
	must(t, err)
	ctx, giveUp := context.WithCancel(a.ctx())
	go a.CommitHeartbeat(ctx, database.Heartbeat{Data: "shop", Number: 3})
	a.await("the heartbeat waits", func() bool { return a.look().Waiting == 1 })
	giveUp()
	running := a.host.Find()
	must(t, a.Close(a.ctx(), false))
	if !running.Runs() {
		t.Fatal("the server was killed")
	}
	must(t, b.Open(b.ctx(), false))
	b.do("INSERT INTO shop.orders VALUES (1, 'b')")
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, b.Pair(b.ctx(), a.peer))
	a.await("it applies", func() bool { must(t, a.Mend(a.ctx())); return a.get("SELECT who FROM shop.orders") == "b" })
	b.beat(4)
	a.awaitHeartbeat(4)
	a.awaitSound()

	stopsAt(a, b, 5, "ANALYZE TABLE shop.orders", "UPDATE shop.orders SET who = 'a'", "FLUSH PRIVILEGES")
	if err := a.Mend(a.ctx()); !errors.Is(err, errHarmful) || a.problem("SQL thread failed").Mendable {
		t.Errorf("mended after a write on the replica: %v", err)
	}

	t.Log("a client's commit behind the heartbeat is never acknowledged")
	a.do("STOP SLAVE IO_THREAD")
	go b.CommitHeartbeat(b.ctx(), database.Heartbeat{Data: "shop", Number: 6})
	b.await("the heartbeat waits", func() bool { return b.look().Waiting == 1 })
	orders := b.shop(1)
	b.await("an order waits", func() bool { return b.look().Waiting == 2 })
	must(t, b.Close(b.ctx(), false))
	if orders.stop(); orders.count() > 0 {
		t.Error("the order was acknowledged")
	}
}

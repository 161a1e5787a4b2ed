package mariadb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
)

// A former primary with an errant transaction doesn't follow, and the error shows that transaction.
func TestErrantTransactions(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "--binlog-format=ROW")
	orders := a.shop(1)
	orders.more(5)
	must(t, a.Demote(a.ctx(), false))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	b.do("INSERT INTO shop.orders VALUES (1000001, 'new writer')")
	must(t, a.DisableSync(a.ctx()))
	a.do("INSERT INTO shop.orders VALUES (1000000, 'administrator')")
	for range 2 {
		err = a.Follow(a.ctx(), b.peer, true)
		var errant *database.Errant
		if !errors.As(err, &errant) || !strings.Contains(errant.Rows.Reveal(), "VALUES (1000000, 'administrator')") || strings.Contains(errant.Rows.Reveal(), "shop.orders VALUES (?") {
			t.Fatalf("%v", err)
		}
		if strings.Contains(fmt.Sprintf("%v %+v", err, *errant), "administrator") || !strings.Contains(errant.Detail, "1 transaction, with changes in shop.orders;") {
			t.Errorf("everybody reads: %v", err)
		}
		_, file, _ := strings.Cut(errant.Detail, "saved in full in ")
		if all, err := os.ReadFile(file); !strings.Contains(string(all), "@2='administrator'") || strings.Contains(string(all), "@2='a'") {
			t.Errorf("%v: %s", err, all)
		}
	}
	if a.check().Source.IsValid() || a.get("SELECT COUNT(*) FROM shop.orders WHERE id = 1000000") != "1" {
		t.Error("it was changed")
	}
}

// TestLogsThatAreGone: the writer can't send any more what a replica lacks. That is said at once,
// and a copy helps.
func TestLogsThatAreGone(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	must(t, b.Kill(b.ctx()))
	orders := a.shop(1)
	orders.more(5)
	a.await("the first log is gone", func() bool {
		a.do("FLUSH BINARY LOGS", "PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY")
		return a.get("SELECT COALESCE(BINLOG_GTID_POS('binlog.000001', 4), 'gone')") == "gone"
	})
	orders.more(5)
	must(t, b.Start(b.ctx(), database.Replica))
	for range 2 {
		if err := b.Follow(b.ctx(), a.peer, true); err == nil || !strings.Contains(err.Error(), "rebuild the replica") {
			t.Errorf("it follows without the logs: %v", err)
		}
	}
	must(t, a.copyTo(b, 0))
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
}

// TestOneOfTwoReplicas: with a further replica, the one that acknowledges is still told apart.
func TestOneOfTwoReplicas(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	c := newNode(t, "c", 3)
	must(t, c.Start(c.ctx(), database.Replica))
	must(t, c.Follow(c.ctx(), a.peer, false))
	a.o.Port = b.o.Port // in earnest all have the same, at other addresses
	a.await("it is found", func() bool { return len(a.check().Answering) == 1 })
	must(t, a.EnableSync(a.ctx(), b.peer))

	must(t, c.Follow(c.ctx(), a.peer, true))
	a.await("two acknowledge", func() bool { return len(a.check().Answering) == 2 })
	if found := text(a.check()); !strings.Contains(found, "2 semi-sync replicas acknowledge commits") {
		t.Errorf("problems: %s", found)
	}
	ctx, cancel := context.WithTimeout(a.ctx(), time.Second)
	defer cancel()
	if err := a.EnableSync(ctx, b.peer); err == nil {
		t.Error("paired, though nobody knows who has the last write")
	}
}

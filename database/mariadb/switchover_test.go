package mariadb

import (
	"testing"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestRolesAreSwapped(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	const logFile = "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Binlog_snapshot_file'"
	for _, long := range []bool{false, true} {
		if long {
			a.do("SET STATEMENT binlog_format = ROW FOR CREATE TABLE shop.big AS SELECT REPEAT('x', 2000000) AS x")
		}
		orders := a.shop(1)
		orders.more(5)
		orders.stop()
		must(t, a.Demote(a.ctx(), true))
		_, err := b.CatchUp(b.ctx())
		must(t, err)
		before := b.get(logFile)
		must(t, b.PrepareSwap(b.ctx()))
		if after := b.get(logFile); (after != before) != long {
			t.Errorf("a long log: %v; it was %s, and is %s", long, before, after)
		}
		must(t, b.Promote(b.ctx(), true))
		must(t, a.Follow(a.ctx(), b.peer, true))
		must(t, b.EnableSync(b.ctx(), a.peer))
		b.has(orders)
		b.do("DELETE FROM shop.orders")
		a, b = b, a
	}
}

// The connection of the standby watch is reused, so the former primary follows its successor
// sooner.
func TestTheWatchedStandbyNeedsNoNewLogin(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.tasks.suspend() // it would ask the partner, too
	watch, err := a.OpenStandbyWatch(a.ctx(), b.peer)
	must(t, err)
	must(t, watch.(*mysqlbase.StandbyWatch).There.Exec(a.ctx(), "SET @watched = 'yes'"))
	watch.Close()

	c, err := a.session(a.ctx())
	must(t, err)
	defer c.Close()
	there, err := a.probe.db.logIn(a.ctx(), c, b.peer)
	must(t, err)
	defer there.Close()
	if row, err := there.Row(a.ctx(), "SELECT @watched AS watched"); row["watched"] != "yes" {
		t.Errorf("it has logged in anew: %v", err)
	}
}

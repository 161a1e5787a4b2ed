package postgresql

import (
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestReceivedCommitsSurviveRestarts(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t)
	b.do("SELECT pg_wal_replay_pause()")
	orders := a.shop(2)
	orders.more(200)
	must(t, a.Kill(a.ctx()))
	orders.stop()
	if b.get("SELECT pg_last_wal_replay_lsn() < pg_last_wal_receive_lsn()") != "true" {
		t.Fatal("the standby has replayed everything")
	}
	must(t, b.process.Shutdown(b.ctx()))
	must(t, b.Start(b.ctx(), database.Replica))
	if err := b.Follow(b.ctx(), a.peer, true); err == nil {
		t.Error("it follows a primary that is down")
	}
	for _, role := range []database.Role{database.Replica, database.Primary} {
		must(t, b.Kill(b.ctx()))
		must(t, b.Start(b.ctx(), role))
	}
	b.takeOver()
	b.has(orders)
}

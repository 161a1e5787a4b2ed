package mysql

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// moveAndBack leaves a as the primary with the orders 1, 3 and 4. The third member has the order 2,
// which a has truncated, and its receiver is stopped. The promotions are newest first.
func moveAndBack(t *testing.T, trim func(a *node, fork string)) (a, b, third *node, promotions []string) {
	a, b, l := newPair(t, "")
	third = newServer(t, "")
	must(t, third.Follow(third.ctx, a.peer, false))
	must(t, <-a.order(1))
	l.from.Store(0)
	a.order(2)
	third.await("it has the commit", func() bool { return third.orders() == "1,2" })
	third.do("STOP REPLICA IO_THREAD")
	must(t, a.Kill(a.ctx))
	failover := b.takeOver()
	trim(a, failover)
	a.start()
	b.pairWith(a)
	must(t, b.Demote(b.ctx, true))
	back := a.takeOver()
	must(t, <-a.order(3))
	must(t, <-a.order(4))
	return a, b, third, []string{back, failover}
}

// refuses requires that Follow finds errant transactions, and leaves the receiver stopped.
func (n *node) refuses(primary *node) database.Errant {
	n.t.Helper()
	err := n.Follow(n.ctx, primary.peer, false)
	errant, is := errors.AsType[*database.Errant](err)
	if s := n.check(); !is || s.Connected || s.Source != primary.peer.Address {
		n.t.Fatalf("Follow returns %v, and leaves %+v", err, s)
	}
	return *errant
}

// The first trim is interrupted between its two effects.
func TestTruncatedGTIDsAreNotUsedAgain(t *testing.T) {
	tier.Long(t)
	var old string
	a, _, third, promotions := moveAndBack(t, func(a *node, fork string) {
		old, _ = a.files.uuid()
		must(t, a.files.retireUUID(old))
		must(t, a.Trim(a.ctx, fork))
	})
	a.has("1,3,4")
	if a.get("SELECT @@server_uuid") == old {
		t.Error("the server has kept its UUID")
	}
	third.do("STOP REPLICA SQL_THREAD", "START REPLICA")
	third.await("it skips nothing", func() bool { return third.orders() == "1,2,3,4" })
	if errant := third.refuses(a); !third.IsTail(errant, promotions[1]) || a.IsTail(errant, promotions[1]) {
		t.Errorf("after %v: %v", promotions, errant)
	}
}

// Release 0.5.0 kept the UUID when it truncated a log.
func TestAReusedGTIDIsErrant(t *testing.T) {
	tier.Long(t)
	a, b, third, promotions := moveAndBack(t, func(a *node, fork string) {
		path := filepath.Join(a.o.Data, uuidFile)
		kept, err := os.ReadFile(path)
		must(t, errors.Join(err, a.Trim(a.ctx, fork), os.WriteFile(path, kept, 0o640)))
	})
	third.Expect(dbstate.Expected{Promotions: promotions})
	isTail := func(when string) {
		t.Helper()
		if errant := third.refuses(a); !third.IsTail(errant, promotions[1]) {
			t.Errorf("%s, after %v: %v", when, promotions, errant)
		}
	}
	isTail("before it connects")

	third.do("START REPLICA")
	third.await("it skips a commit", func() bool { return third.orders() == "1,2,4" })
	isTail("when it has caught up")
	third.do("FLUSH LOCAL BINARY LOGS")
	third.replication.order = orderSearch{}
	isTail("with a newer log")

	third.do("SET GLOBAL super_read_only = OFF", "CREATE DATABASE by_hand", "SET GLOBAL super_read_only = ON")
	if errant := third.refuses(a); third.IsTail(errant, promotions[1]) {
		t.Errorf("with a write of its own: %v", errant)
	}

	// No promotion counts that the primary's own GTIDs don't have, as after their reset.
	uuid, _ := a.files.uuid()
	b.Expect(dbstate.Expected{Promotions: []string{uuid + ":1,11111111-1111-1111-1111-111111111111:1-9"}})
	must(t, b.Follow(b.ctx, a.peer, false))

	// A true copy passes, also if it has caught up before it is compared.
	late := newServer(t, "")
	must(t, late.Follow(late.ctx, a.peer, false))
	late.await("it has caught up", func() bool { return late.orders() == "1,3,4" })
	runID := late.check().RunID
	late.Expect(dbstate.Expected{Promotions: promotions})
	must(t, late.Follow(late.ctx, a.peer, false))
	if s := late.check(); s.RunID != runID || !s.Connected || late.replication.order.log == "" {
		t.Errorf("after the search %+v: %+v", late.replication.order, s)
	}
}

// The errant transaction is only in the relay log when Follow begins.
func TestAReceivedTailIsErrant(t *testing.T) {
	tier.Long(t)
	a, b, l := newPair(t, "")
	third := newServer(t, "")
	must(t, third.Follow(third.ctx, a.peer, false))
	third.do("STOP REPLICA SQL_THREAD")
	l.from.Store(0)
	a.order(2)
	a.awaitWaiting(1)
	third.await("it has received the commit", func() bool {
		has, _ := third.HasReceived(third.ctx, a.get("SELECT SUBSTRING_INDEX(@@global.gtid_owned, '#', 1)"))
		return has
	})
	must(t, a.Kill(a.ctx))
	must(t, a.Trim(a.ctx, b.takeOver()))
	a.start()
	b.pairWith(a)
	must(t, b.Demote(b.ctx, true))
	a.takeOver()
	third.await("it connects by itself", func() bool { return third.check().Connected })
	third.refuses(a)
}

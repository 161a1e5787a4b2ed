package mariadb

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/tier"
)

// acknowledgesNothing fails if a new commit succeeds on a deposed primary.
func (n *node) acknowledgesNothing() *customers {
	n.t.Helper()
	late := n.shop(2)
	n.await("commits wait", func() bool { return late.count() > 0 || overdue(n.firstWaiting()) })
	if late.count() > 0 {
		n.t.Fatal("the deposed primary acknowledges commits")
	}
	return late
}

func (n *node) firstWaiting() map[string]string {
	f, err := n.probe.db.facts(n.ctx())
	must(n.t, err)
	return f.firstWaiting()
}

// The option file has the usual settings of hand-made semi-sync, and the applier never catches up.
func TestTakeOverFromALivingPrimary(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t, "--rpl-semi-sync-slave-enabled=ON", "--rpl-semi-sync-master-wait-no-slave=OFF", "--rpl-semi-sync-master-timeout=100")
	b.o.Unfenced = true
	b.do("STOP SLAVE", "CHANGE MASTER TO MASTER_DELAY = 3", "START SLAVE")
	a.do("CREATE TRIGGER shop.slow BEFORE INSERT ON shop.orders FOR EACH ROW SET @slept = SLEEP(0.05)")
	orders := a.shop(1)
	orders.more(5)
	ctx, cancel := context.WithTimeout(b.ctx(), time.Minute)
	defer cancel()
	_, err := b.CatchUp(ctx)
	must(t, err)
	late := a.acknowledgesNothing()
	b.has(orders)

	must(t, b.Kill(b.ctx()))
	must(t, b.Start(b.ctx(), database.Primary))
	if s := b.check(); s.Connected || s.Applying {
		t.Fatal("replication has started by itself")
	}
	b.do("START SLAVE")
	b.await("it reconnects", func() bool { return b.check().Connected })
	if b.check().Acknowledges {
		t.Fatal("the restarted standby acknowledges the deposed primary")
	}
	_, err = b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	must(t, b.Kill(b.ctx()))
	must(t, b.Start(b.ctx(), database.Primary))
	if s := b.check(); s.Source.IsValid() {
		t.Errorf("the new primary replicates from %s", s.Source)
	}
	must(t, a.Demote(a.ctx(), false))
	if late.stop(); late.count() > 0 {
		t.Error("the deposed primary has acknowledged commits")
	}
}

func TestThirdMemberLeavesALivingPrimary(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t)
	third := newNode(t, "c", 3)
	must(t, third.Start(third.ctx(), database.Replica))
	must(t, third.Follow(third.ctx(), a.peer, true))
	unreachable := dbstate.Peer{Node: "b", Address: netip.AddrPortFrom(b.peer.Address.Addr(), freePort(t))}
	if third.Follow(third.ctx(), unreachable, true) == nil || !third.check().Connected {
		t.Fatal("a failure has stopped replication in a group with a fence")
	}
	third.Expect(dbstate.Expected{Unfenced: true, Members: []dbstate.Peer{a.peer, b.peer}})
	if third.Follow(third.ctx(), unreachable, true) == nil || third.check().Acknowledges {
		t.Fatal("it still acknowledges its previous source")
	}
	must(t, third.Follow(third.ctx(), a.peer, false))
	state, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	a.acknowledgesNothing()
	third.await("it has an unacknowledged commit", func() bool { return third.get("SELECT COUNT(*) FROM shop.orders") != "0" })
	a.hang()
	errant, _ := errors.AsType[*database.Errant](third.Follow(third.ctx(), b.peer, true))
	if errant == nil || !third.IsTail(*errant, state.Position) {
		t.Fatalf("after %s: %v", state.Position, errant)
	}
	if s := third.check(); s.Connected || s.Applying || s.Acknowledges || s.Source != a.peer.Address {
		t.Errorf("it was compared while it replicated: %+v", s)
	}
}

// The news of the failover arrives while the task that lets members in is under way.
func TestADeposedPrimaryLetsNobodyIn(t *testing.T) {
	tier.Long(t)
	a := newNode(t, "a", 1)
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	a.do(fmt.Sprintf("CREATE USER %s@'127.0.0.3' WITH MAX_UPDATES_PER_HOUR %d ACCOUNT LOCK", mysqlbase.Account, mysqlbase.LeastTag))
	for _, deposed := range []bool{true, false} {
		a.Expect(dbstate.Expected{Deposed: deposed})
		must(t, a.Upkeep(a.ctx(), dbstate.LetMembersIn))
		if locked := a.get("SELECT COUNT(*) FROM mysql.user WHERE host = '127.0.0.3'") == "1"; locked != deposed {
			t.Errorf("deposed: %v, locked: %v", deposed, locked)
		}
	}
}

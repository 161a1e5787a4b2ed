package mariadb

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
)

// cutPrimary returns a former primary whose crash recovery has removed order 2, and its successor,
// which has that order.
func cutPrimary(t *testing.T) (a, b *node) {
	a, b = newServers(t)
	a.do("INSERT INTO shop.orders VALUES (1, 'kept')")
	// Without an answer the commit doesn't reach InnoDB, as if that had not written it out yet.
	must(t, b.Follow(b.ctx(), a.peer, false))
	must(t, a.Promote(a.ctx(), true))
	go a.client("app").Exec("INSERT INTO shop.orders VALUES (2, 'cut')")
	b.await("it has both orders", func() bool { return b.orders() == "1,2" })
	must(t, a.Kill(a.ctx()))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	must(t, a.Start(a.ctx(), database.Replica))
	if got := a.orders(); got != "1" {
		t.Fatalf("the former primary starts with the orders %s", got)
	}
	return a, b
}

func (n *node) orders() string { return n.get("SELECT GROUP_CONCAT(id ORDER BY id) FROM shop.orders") }

func TestAFormerPrimaryGetsBackWhatItCut(t *testing.T) {
	tier.Lab(t)
	for _, standby := range []bool{true, false} {
		t.Run(fmt.Sprint("standby ", standby), func(t *testing.T) {
			a, b := cutPrimary(t)
			must(t, b.Promote(b.ctx(), true))
			go b.client("app").Exec("INSERT INTO shop.orders VALUES (3, 'waits')")
			b.await("a commit waits", func() bool { return b.check().Waiting == 1 })

			must(t, a.Follow(a.ctx(), b.peer, standby))
			a.await("it has caught up", func() bool { return strings.HasSuffix(a.orders(), "3") })
			if got := a.orders(); got != "1,2,3" {
				t.Fatalf("it has the orders %s", got)
			}
			if ids := a.get("SELECT CONCAT(@@global.server_id, ' ', @@session.server_id)"); ids != "1 1" {
				t.Errorf("its server_ids are %s", ids)
			}
			if !standby && b.orders() != "1,2" {
				t.Error("it has acknowledged a commit")
			}
			must(t, a.Follow(a.ctx(), b.peer, true))
			must(t, b.EnableSync(b.ctx(), a.peer))
		})
	}
}

func TestAServerThatWentPastWhatItCutIsNoStandby(t *testing.T) {
	tier.Lab(t)
	a, b := cutPrimary(t)
	a.do("SET GLOBAL gtid_slave_pos = '" + b.get("SELECT @@gtid_binlog_pos") + "'")
	must(t, a.Follow(a.ctx(), b.peer, true))
	if err := b.EnableSync(b.ctx(), a.peer); err == nil || !strings.Contains(err.Error(), "db rebuild") {
		t.Fatalf("pairing: %v", err)
	}
	must(t, b.copyTo(a, 0))
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, b.EnableSync(b.ctx(), a.peer))
}

func TestAGTIDThatIsUsedAgainHidesNoLoss(t *testing.T) {
	tier.Lab(t)
	a, b := cutPrimary(t)
	a.do("INSERT INTO shop.orders VALUES (9, 'local')")
	if own, theirs := a.get("SELECT @@gtid_binlog_state"), b.get("SELECT @@gtid_binlog_state"); own != theirs {
		t.Fatalf("the GTIDs %s and %s tell the logs apart", own, theirs)
	}
	for range 2 { // also after another crash
		err := a.Follow(a.ctx(), b.peer, true)
		if errant, refused := errors.AsType[*database.Errant](err); !refused ||
			!strings.HasPrefix(errant.Detail, "1 ") {
			t.Fatalf("following without order 2: %v", err)
		}
		must(t, a.Kill(a.ctx()))
		must(t, a.Start(a.ctx(), database.Replica))
	}
	must(t, b.copyTo(a, 0))
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, b.EnableSync(b.ctx(), a.peer))
}

func TestWritesOfAServerThatWasPromotedAfterItsCrashAreNotSuspected(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	must(t, a.Kill(a.ctx()))
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Promote(a.ctx(), false))
	a.do("INSERT INTO shop.orders VALUES (1, 'later')")
	b.await("it has the order", func() bool { return b.orders() == "1" })
	must(t, a.Demote(a.ctx(), false))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	must(t, a.Follow(a.ctx(), b.peer, true))
}

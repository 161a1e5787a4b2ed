package mariadb

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// takeOver promotes a replica, and returns the position at which it began.
func (n *node) takeOver() string {
	n.t.Helper()
	state, err := n.CatchUp(n.ctx())
	must(n.t, err)
	must(n.t, n.Promote(n.ctx(), false))
	return state.Position
}

func (n *node) insert(first, last int) {
	n.t.Helper()
	for id := first; id <= last; id++ {
		n.do(fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, '')", id))
	}
}

// refuses requires that Follow finds errant transactions, and leaves the receiver stopped.
func (n *node) refuses(primary *node) database.Errant {
	n.t.Helper()
	err := n.Follow(n.ctx(), primary.peer, false)
	errant, is := errors.AsType[*database.Errant](err)
	if s := n.check(); !is || s.Connected || s.Source != primary.peer.Address {
		n.t.Fatalf("Follow returns %v, and leaves %+v", err, s)
	}
	return *errant
}

// loseTail gives a third member ten commits of a, stops its receiver, and promotes b without them.
// Then b writes once, and a is rebuilt and follows b.
func loseTail(t *testing.T) (a, b, third *node, fork string) {
	need.Programs(t, "mariadb-backup")
	a, b = newServers(t)
	third = newNode(t, "c", 3)
	must(t, third.Start(third.ctx(), database.Replica))
	must(t, third.Follow(third.ctx(), a.peer, false))
	a.insert(1, 1)
	b.awaitOrder(1)
	fork = b.takeOver()
	a.insert(101, 110)
	third.awaitOrder(110)
	third.do("STOP SLAVE IO_THREAD")
	b.insert(2, 2)
	a.rebuildAndFollow(b)
	return a, b, third, fork
}

func (n *node) rebuildAndFollow(primary *node) {
	n.t.Helper()
	var stream bytes.Buffer
	must(n.t, errors.Join(n.Demote(n.ctx(), false), primary.Send(primary.ctx(), &stream)))
	must(n.t, n.Replace(n.ctx(), &stream))
	must(n.t, n.Follow(n.ctx(), primary.peer, false))
}

func TestSequenceNumbersAreNotUsedAgain(t *testing.T) {
	tier.Long(t)
	a, b, third, fork := loseTail(t)
	must(t, b.Demote(b.ctx(), true))
	a.takeOver()
	a.insert(3, 20)
	third.do("START SLAVE IO_THREAD")
	third.await("the primary refuses it", func() bool {
		f, err := third.probe.db.facts(third.ctx())
		return err == nil && f.replica["last_io_errno"] == errSourceLog
	})
	if errant := third.refuses(a); !third.IsTail(errant, fork) {
		t.Errorf("after %s: %v", fork, errant)
	}

	// All that a has written as the primary is given up, so only its note knows those numbers.
	lost, _ := parsePosition(a.get("SELECT @@gtid_binlog_pos"))
	b.takeOver()
	a.rebuildAndFollow(b)
	must(t, b.Demote(b.ctx(), true))
	a.takeOver()
	if next, _ := parsePosition(a.get("SELECT @@gtid_binlog_pos")); next[0].number < lost[0].number+skippedNumbers/2 {
		t.Errorf("the server had used %s, and continues at %s", lost, next)
	}

	// A replica goes past the numbers that were left out, and doesn't take them for skipped
	// commits.
	must(t, b.Follow(b.ctx(), a.peer, false))
	b.check()
	a.insert(3, 3)
	b.awaitOrder(3)
	b.do("STOP SLAVE SQL_THREAD", "START SLAVE SQL_THREAD")
	b.await("it is checked", func() bool { return b.check().Unsure == "" })
	for _, p := range b.check().Problems {
		if p.Breaks {
			t.Error(p)
		}
	}
}

// Release 0.5.0 left out no numbers at a promotion.
func TestAReusedGTIDIsErrant(t *testing.T) {
	tier.Long(t)
	a, b, third, fork := loseTail(t)
	must(t, b.Demote(b.ctx(), true))
	state, err := a.CatchUp(a.ctx())
	must(t, err)
	a.do("STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL read_only = OFF")
	a.insert(3, 20)
	expected := dbstate.Expected{Promotions: []string{state.Position, fork}}
	third.Expect(expected)
	if errant := third.refuses(a); !third.IsTail(errant, fork) {
		t.Errorf("before it connects, after %s: %v", fork, errant)
	}

	third.do("START SLAVE IO_THREAD")
	third.awaitOrder(20)
	if third.get("SELECT COUNT(*) FROM shop.orders WHERE id IN (2, 3)") != "0" {
		t.Fatal("it has skipped no commit")
	}
	third.do("FLUSH LOCAL BINARY LOGS")
	if errant := third.refuses(a); !third.IsTail(errant, fork) {
		t.Errorf("when it has caught up, after %s: %v", fork, errant)
	}

	b.Expect(expected)
	must(t, b.Follow(b.ctx(), a.peer, false))
	b.awaitOrder(20)
	must(t, b.Follow(b.ctx(), a.peer, false))
}

// Strict mode doesn't notice a local write if the primary leaves out its number.
func TestAConnectedReplicaIsCompared(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	a.insert(1, 1)
	b.awaitOrder(1)
	b.do("ANALYZE TABLE shop.orders")
	must(t, a.probe.db.logAt(a.ctx(), skippedNumbers))
	a.insert(2, 2)
	b.awaitOrder(2)
	runID := b.check().RunID
	must(t, b.Follow(b.ctx(), a.peer, false))
	if s := b.check(); s.RunID != runID || !s.Connected {
		t.Errorf("with a harmless write: %+v", s)
	}

	b.insert(101, 101)
	must(t, a.probe.db.logAt(a.ctx(), 2*skippedNumbers))
	a.insert(3, 3)
	b.awaitOrder(3)
	b.refuses(a)
	b.refuses(a)
}

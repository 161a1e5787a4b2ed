package mariadb

import (
	"slices"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// handOver closes the writer, and opens its replica.
func (n *node) handOver(to *node) {
	n.t.Helper()
	must(n.t, n.Demote(n.ctx(), false))
	_, err := to.CatchUp(to.ctx())
	must(n.t, err)
	must(n.t, to.Promote(to.ctx(), false))
}

// applies waits until a new heartbeat of the primary is applied.
func (n *node) applies(primary *node, number uint64) {
	n.t.Helper()
	at := primary.heartbeat(number)
	n.await("the heartbeat is applied", func() bool { return n.get("SELECT @@gtid_slave_pos") == at })
}

func (n *node) expectNoGap() {
	n.t.Helper()
	n.await("its log was searched", func() bool { return n.check().Unsure == "" })
	if s := n.check(); slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool { return p.Gap }) {
		n.t.Error(text(s))
	}
}

// A check has several statements, and Follow may come between them.
func TestAFormerPrimaryDoesNotTakeItsOwnWritesForSkipped(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	b.applies(a, 1)
	a.handOver(b)
	must(t, a.Follow(a.ctx(), b.peer, true))
	a.applies(b, 2)
	b.handOver(a)

	torn, err := b.probe.db.readFacts(b.ctx())
	must(t, err)
	must(t, b.Follow(b.ctx(), a.peer, true))
	after, err := b.probe.db.readFacts(b.ctx())
	must(t, err)
	torn.replica = after.replica
	b.probe.noteApplier(torn, b.probe.knownLog())
	b.applies(a, 3)
	b.expectNoGap()
}

func TestAnotherPrimarysTurnIsNoSkip(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	c := newNode(t, "c", 3)
	must(t, c.Start(c.ctx(), database.Replica))
	must(t, c.Follow(c.ctx(), a.peer, false))
	c.applies(a, 1)
	b.applies(a, 2)
	c.expectNoGap()
	c.do("STOP SLAVE")

	a.handOver(b)
	must(t, a.Follow(a.ctx(), b.peer, true))
	a.applies(b, 3)
	b.handOver(a)
	c.do("START SLAVE")
	c.applies(a, 4)
	c.expectNoGap()
}

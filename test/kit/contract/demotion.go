package contract

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/database"
)

// The promises about Drain, Demote and UndoDemote.

func drainRefusesWrites(c *cluster) {
	m := c.primary
	clients := c.load(m)
	for range 2 {
		c.must(m, "Drain", m.Drain(c.ctx()))
		c.refusesWrites(m, "after Drain")
	}
	c.must(m, "UndoDemote", m.UndoDemote(c.ctx()))
	clients.more(10)
	clients.stop()
	c.require(c.inspect(m).Waits, "after Drain and UndoDemote commits don't wait for the standby")
}

// unfinished waits until the primary lists the work of so many sessions.
func (c *cluster) unfinished(sessions int) (work []database.Work) {
	c.await("Unfinished lists the open writes", func() (bool, any) {
		all, err := c.primary.Unfinished(c.ctx())
		c.must(c.primary, "Unfinished", err)
		work = slices.CompactFunc(all, func(a, b database.Work) bool { return a.Session == b.Session })
		return len(work) == sessions, all
	})
	return work
}

func drainWaits(c *cluster) {
	m, row := c.primary, c.ledger.next()
	c.must(m, "BEGIN", c.session(m).Exec(c.ctx(), "BEGIN")) // it writes nothing, so nobody waits for it
	open := c.transaction(m, row)
	holds := c.unfinished(1)[0].Holds()
	c.await("Drain names the open transaction", func() (bool, any) { // a busy server may not have listed it yet
		err := m.Drain(c.within(time.Second))
		c.require(err != nil, "Drain succeeds although a transaction has written and is open")
		return err.Error() == holds.Error(), err
	})
	drain := c.begin(m.Drain)
	c.keepsWaiting("Drain", drain)
	c.must(m, "a commit during Drain", open.Exec(c.ctx(), "COMMIT"))
	c.ledger.acknowledge(row)
	c.must(m, "Drain", c.result(drain, "Drain"))
	c.must(m, "UndoDemote", m.UndoDemote(c.ctx()))
}

// cancelledDemote has a commit wait, for which a Demote that is not cancelled would kill the server.
func cancelledDemote(c *cluster) {
	m := c.primary
	c.cutStandby()
	_, commits := c.waitingWrites(1)
	cancelled, cancel := context.WithCancel(c.lifetime)
	cancel()
	c.require(m.Demote(cancelled, false) != nil, "a cancelled Demote succeeds although a commit waits")
	c.require(m.Demote(c.within(time.Second), true) != nil, "a patient Demote succeeds although a commit waits")
	c.keepsWaiting("after a cancelled and a patient Demote, the waiting commit", commits...)
	c.must(m, "UndoDemote", m.UndoDemote(c.ctx()))
	c.rejoin()
	c.succeed(commits)
}

// patientDemote keeps a write running by the lock of another transaction on the same row.
func patientDemote(c *cluster) {
	m, row := c.primary, c.ledger.next()
	blocker := c.transaction(m, row)
	running := c.beginWrite(m, row)
	c.unfinished(2)
	c.require(m.Demote(c.within(2*time.Second), true) != nil, "a patient Demote succeeds although a write is running")
	c.must(m, "UndoDemote", m.UndoDemote(c.ctx()))
	c.write(m)

	closing := c.begin(func(context.Context) error { return m.Demote(c.ctx(), true) })
	c.keepsWaiting("the running write, or the patient Demote,", running, closing)
	_ = blocker.Exec(c.ctx(), "ROLLBACK") // Close may end the session before the reply
	c.must(m, "a write that began before a patient Demote", c.result(running, "the write"))
	c.must(m, "a patient Demote", c.result(closing, "Demote"))
	c.refusesWrites(m, "after a patient Demote")
	c.failOver()
}

func demoteEndsTransactions(c *cluster) {
	m, row := c.primary, c.ledger.next()
	open := c.transaction(m, row)
	running := c.beginWrite(m, row)
	c.unfinished(2)
	c.must(m, "Demote", m.Demote(c.ctx(), false))
	c.require(open.Exec(c.ctx(), "COMMIT") != nil, "a transaction commits after Demote")
	_ = c.result(running, "a running write") // if it was acknowledged, the standby must have it
	c.failOver()
}

func undoDemoteMakesWritable(c *cluster) {
	m := c.primary
	clients := c.load(m)
	for range 2 {
		c.must(m, "Demote", m.Demote(c.ctx(), false))
		c.refusesWrites(m, "after Demote")
	}
	if c.has(DemoteShutsDown) {
		c.awaitGone(m)
		c.require(m.UndoDemote(c.ctx()) != nil, "UndoDemote succeeds on a server that has ended")
	} else {
		c.must(m, "UndoDemote", m.UndoDemote(c.ctx()))
		clients.more(10)
		c.require(c.inspect(m).Waits, "after Demote and UndoDemote commits don't wait for the standby")
		c.must(m, "Demote", m.Demote(c.ctx(), false))
	}
	clients.stop()
	c.failOver()
	c.rejoin()
	c.require(m.UndoDemote(c.ctx()) != nil, "UndoDemote succeeds on a replica")
	c.isReadOnly(m, "after Follow and UndoDemote")
}

// demoteAcknowledgesNothing also requires that the former primary rejoins without those commits.
func demoteAcknowledgesNothing(c *cluster) {
	c.cutStandby()
	rows, commits := c.waitingWrites(4)
	c.must(c.primary, "Demote", c.primary.Demote(c.within(time.Minute), false))
	c.fail(commits)
	c.awaitGone(c.primary)
	c.failOver()
	c.write(c.primary)
	c.protect()
	c.require(!c.hasRow(c.standby, rows[0]), "the former primary has kept a commit that the standby never received")
}

package contract

import (
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// The promises about starting, killing and checking a server.

// startIsReadOnly crashes a writable server before each start. Every start checks the promise.
func startIsReadOnly(c *cluster) {
	id := c.inspect(c.primary).Copy
	for _, role := range []database.Role{database.Primary, database.Unknown} {
		c.restart(c.primary, role)
		c.start(c.primary, role)
		c.promote(c.primary, false)
		c.protect()
	}
	c.crash(c.primary)
	c.failOver()
	c.protect()
	now := c.inspect(c.standby).Copy
	c.require(now == id, "%s was the copy %s, and is %s after restarts", c.standby, id, now)
}

func killAndExit(c *cluster) {
	m := c.primary
	exit := c.begin(m.AwaitExit)
	clients := c.load(m)
	c.keepsWaiting("AwaitExit on a running server", exit)
	c.must(m, "Kill", m.Kill(c.ctx()))
	c.refusesWrites(m, "after Kill")
	c.must(m, "AwaitExit", c.result(exit, "AwaitExit"))
	clients.stop()

	s := c.awaitGone(m)
	c.require(!s.Writable && len(s.Problems) > 0, "Check reports a dead server as %+v", s)
	c.require(m.AwaitExit(c.ctx()) != nil, "AwaitExit succeeds although it has seen no server")
	c.must(m, "a second Kill", m.Kill(c.ctx()))
	c.must(m, "Demote of a dead server", m.Demote(c.ctx(), false))

	c.start(m, database.Primary)
	c.require(m.UndoDemote(c.ctx()) != nil, "UndoDemote succeeds after a restart")
	c.isReadOnly(m, "after a restart and UndoDemote")
	c.promote(m, false)
}

func frozenPrimary(c *cluster) {
	m, limit := c.primary, tier.Limit(10*time.Second)
	if c.subject.Virtual {
		limit = time.Second
	}
	clients := c.load(m)
	c.must(m, "a freeze", m.Freeze(c.ctx()))
	for range 3 {
		began := time.Now()
		s := m.Check(c.ctx())
		c.require(time.Since(began) <= limit, "Check at a frozen server takes %v", time.Since(began))
		c.require(!s.Up && s.Process == dbstate.ProcessRuns && len(s.Problems) > 0,
			"Check reports a frozen server as %+v", s)
	}
	c.catchUp(c.standby)
	c.stopWrites(m)
	c.awaitGone(m)
	c.must(m, "Kill of a dead server", m.Kill(c.ctx()))
	clients.stop()
	c.failOver()
}

// primaryKeepsCommits covers both the commits that waited for nobody, and those that still waited.
// A replica may have the latter, so the primary must not take them back.
func primaryKeepsCommits(c *cluster) {
	c.cutStandby()
	_, released := c.waitingWrites(4)
	c.disableSync()
	c.succeed(released)
	c.load(c.primary).stop()
	c.makeWritable(c.primary, true)
	rows, commits := c.waitingWrites(4)
	c.restart(c.primary, database.Primary)
	c.fail(commits)
	c.promote(c.primary, true)
	c.require(c.hasRow(c.primary, rows[0]), "the primary has lost a commit that was in its log")

	_, commits = c.waitingWrites(1)
	c.crash(c.standby)
	c.rejoin()
	c.succeed(commits)
}

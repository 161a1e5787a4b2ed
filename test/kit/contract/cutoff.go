package contract

import (
	"errors"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// reconnectTime is how long a receiver gets to connect by itself.
const reconnectTime = 3 * time.Second

// cutOffMember gives a third member commits that the standby never gets. Its link returns when
// their primary has given them up, and is the primary again. So its source is right, and its
// receiver may connect before Follow is called. No driver is told of the promotions, because the
// ledger forgets them.
func cutOffMember(c *cluster) {
	third := c.add()
	c.start(third, database.Replica)
	for _, crashes := range []bool{true, false} {
		c.replace(third, c.copyOfPrimary())
		c.follow(third, false)
		c.catchesUp(third)
		c.protect()

		c.cutStandby()
		rows, commits := c.waitingWrites(2)
		c.awaitRow(third, rows[0])
		third.SetLink(LinkCut)
		c.crash(c.primary)
		c.fail(commits)
		fork := c.failOver().Position
		c.rejoin()
		if crashes {
			c.crash(c.primary)
		} else {
			c.must(c.primary, "a patient Demote", c.primary.Demote(c.ctx(), true))
		}
		c.failOver()
		c.load(c.primary).stop()

		third.SetLink(LinkUp)
		for limit := c.within(reconnectTime); limit.Err() == nil && !c.hasRow(third, c.write(c.primary)); {
			time.Sleep(brief)
		}
		c.followsOrRefuses(third, rows[0], fork)
		c.protect()
	}
	c.crash(third)
	c.members = c.members[:2]
}

// followsOrRefuses requires that Follow removes a row that was never acknowledged, or reports it.
func (c *cluster) followsOrRefuses(m *member, row int, fork string) {
	for range 2 {
		err := m.Follow(c.ctx(), c.route(m), false)
		extra, is := errors.AsType[*database.Errant](err)
		if !is {
			c.must(m, "Follow", err)
			c.require(!c.hasRow(m, row), "Follow accepts %s with a row that the primary has given up", m)
			c.catchesUp(m)
			return
		}
		if !c.has(RenewsNothing) {
			c.require(m.IsTail(*extra, fork), "%v is not recognized as a tail after %s", extra, fork)
		}
		c.awaitState(m, "is disconnected", func(s dbstate.State) bool { return !s.Connected })
		later := c.write(c.primary)
		time.Sleep(brief)
		c.require(!c.hasRow(m, later), "%s still replicates, although Follow has found errant transactions", m)
	}
}

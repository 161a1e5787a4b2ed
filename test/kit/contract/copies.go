package contract

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
)

// The promises about data that differ from the primary's, and about leaving solevip.

// errantTransactions promotes a replica that lacks an acknowledged row, as db accept-loss does. The
// former primary is still writable when it is told to follow.
func errantTransactions(c *cluster) {
	m := c.primary
	c.cutStandby()
	c.disableSync()
	row := c.write(m)
	c.ledger.giveUp(row)
	c.promote(c.standby, false)
	c.swap("")
	c.write(c.primary)

	refuses := func(when string) {
		err := m.Follow(c.ctx(), c.route(m), true)
		extra, is := errors.AsType[*database.Errant](err)
		c.require(is, "%s, Follow with an errant transaction returns %v", when, err)
		c.require(strings.Contains(extra.Rows.Reveal(), strconv.Itoa(row)), "the errant row is not shown: %v", extra)
		public := fmt.Sprintf("%v %+v %+v", err, *extra, c.inspect(m))
		c.require(!strings.Contains(public, strconv.Itoa(row)), "everybody can read the errant row: %s", public)
		c.require(c.hasRow(m, row), "%s, Follow has removed an acknowledged row", when)
		c.require(!c.inspect(m).Connected, "%s, a server with an errant transaction replicates", when)
		c.isReadOnly(m, "after a Follow that failed")
	}
	refuses("at first")
	refuses("the second time")
	c.restart(m, database.Replica)
	refuses("after a restart")
	c.replace(m, c.copyOfPrimary())
}

func replace(c *cluster) {
	m := c.standby
	c.cutStandby()
	c.disableSync()
	old, id := c.rows(m), c.inspect(m).Copy
	clients := c.load(c.primary)
	earlier := c.ledger.all()
	stream := c.copyOfPrimary()
	clients.more(10)

	for _, length := range []int{0, len(stream) / 2} {
		err := m.Replace(c.ctx(), bytes.NewReader(stream[:length]))
		c.require(err != nil, "Replace accepts %d of %d bytes", length, len(stream))
		c.require(c.inspect(m).Copy == id && slices.Equal(c.rows(m), old), "a Replace that failed has changed the data")
		c.isReadOnly(m, "after a Replace that failed")
	}
	c.require(c.primary.Replace(c.ctx(), bytes.NewReader(stream)) != nil, "Replace overwrites a writable server")
	clients.more(10)

	c.replace(m, stream)
	lacks := without(earlier, c.rows(m))
	c.require(len(lacks) == 0, "the copy lacks rows that were acknowledged before Send: %v", lacks)
	c.rejoin()
	clients.more(10)
	c.crash(c.primary)
	clients.stop()
	c.failOver()
}

func detach(c *cluster) {
	err := c.detach(c.standby)
	c.require(errors.Is(err, database.ErrStillWaits), "Detach of a standby for which commits wait ends with %v", err)
	c.write(c.primary)

	c.spoiled = true
	for _, m := range []*member{c.primary, c.standby} {
		c.must(m, "Detach", c.detach(m))
		left, err := m.Detach(c.ctx(), m == c.primary)
		c.require(err == nil && len(left) == 0, "a second Detach on %s returns %v, %v", m, left, err)
	}
	c.catchesUp(c.standby)
	c.isReadOnly(c.standby, "after Detach")
	c.require(!c.inspect(c.primary).Waits && !c.inspect(c.standby).Acknowledges,
		"replication is synchronous after Detach")
}

func (c *cluster) detach(m *member) error {
	steps, err := m.Detach(c.ctx(), m == c.primary)
	for ; err == nil && len(steps) > 0; steps = steps[1:] {
		err = steps[0].Do(c.ctx())
	}
	return err
}

package contract

import (
	"context"
	"time"

	"github.com/solevip/solevip/database"
)

// The promises about CatchUp and Promote, and about the return of the former primary.

// promoteWaits begins with CatchUp on a writable server, which must demote it.
func promoteWaits(c *cluster) {
	c.cutStandby()
	c.disableSync()
	c.promote(c.primary, true)
	c.makeWritable(c.primary, true)
	_, commits := c.waitingWrites(2)
	c.rejoin()
	c.succeed(commits)
}

func switchover(c *cluster) {
	m, next := c.primary, c.standby
	clients := c.load(m)
	watch, err := m.OpenStandbyWatch(c.ctx(), next.Peer())
	c.must(m, "OpenStandbyWatch", err)
	defer watch.Close()
	c.must(next, "a pause of replay", next.PauseReplay(c.ctx()))
	row := c.write(m)
	applied := c.begin(watch.AwaitApplied)
	c.keepsWaiting("AwaitApplied for a standby that applies nothing", applied)
	c.follow(next, true)
	c.must(m, "AwaitApplied", c.result(applied, "AwaitApplied"))
	c.require(c.hasRow(next, row), "AwaitApplied returns before the standby has applied an earlier commit")

	c.must(m, "Drain", m.Drain(c.ctx()))
	c.must(m, "AwaitApplied", watch.AwaitApplied(c.ctx()))
	c.must(m, "a patient Demote", m.Demote(c.ctx(), true))
	clients.stop()
	m.StepDown(c.ctx())
	s := c.catchUp(next)
	if next.Abilities().Swaps {
		c.must(next, "PrepareSwap", next.PrepareSwap(c.ctx()))
	}
	c.makeWritable(next, true)
	c.swap(s.Position)
}

// receiveOnly has the standby acknowledge rows that it doesn't apply, and then crashes the primary.
func (c *cluster) receiveOnly() {
	c.must(c.standby, "a pause of replay", c.standby.PauseReplay(c.ctx()))
	before := len(c.rows(c.standby))
	clients := c.load(c.primary)
	clients.more(40)
	c.crash(c.primary)
	clients.stop()
	c.require(len(c.rows(c.standby)) == before, "the standby applies rows although its replay is paused")
}

func catchUpApplies(c *cluster) {
	runID := c.inspect(c.standby).RunID
	c.receiveOnly()
	s := c.catchUp(c.standby)
	c.require(s.RunID == runID, "CatchUp has changed the incarnation from %s to %s", runID, s.RunID)
	keeps := c.has(CatchUpKeepsSource)
	c.require(s.Source.IsValid() == keeps && (s.Applying || !keeps), "CatchUp returns %+v", s)
	again := c.failOver()
	c.require(again.Position == s.Position, "CatchUp ends at %s, and then at %s", s.Position, again.Position)
}

// catchUpAfterRestart is the case of db accept-loss: the standby has the only copy that can start.
func catchUpAfterRestart(c *cluster) {
	runID := c.inspect(c.standby).RunID
	c.receiveOnly()
	c.restart(c.standby, database.Replica)
	s := c.failOver()
	c.require((s.RunID == runID) == c.has(SyncsReceivedLog),
		"the incarnation was %s, and is %s after a restart", runID, s.RunID)
}

// catchUpDetaches leaves the primary running, as a failover without a power fence does.
func catchUpDetaches(c *cluster) {
	clients := c.load(c.primary)
	c.catchUp(c.standby)
	_, commits := c.waitingWrites(1)
	c.restart(c.standby, database.Replica)
	c.require(!c.inspect(c.standby).Acknowledges, "after CatchUp and a restart the standby acknowledges")
	c.keepsWaiting("after CatchUp and a restart of the standby, a commit", commits...)

	former := c.primary
	c.failOver()
	c.restart(c.primary, database.Primary)
	source := c.inspect(c.primary).Source
	c.require(!source.IsValid(), "after a restart the new primary replicates from %s", source)
	c.keepsWaiting("after a restart of its successor, a commit on the former primary", commits...)
	c.promote(c.primary, false)
	c.stopWrites(former)
	c.fail(commits)
	clients.stop()
}

func failovers(c *cluster) {
	for range 3 {
		clients := c.load(c.primary)
		clients.more(90)
		c.must(c.primary, "Kill", c.primary.Kill(c.ctx()))
		c.failOver()
		clients.stop()

		clients = c.load(c.primary)
		c.awaitGone(c.standby)
		c.rejoin()
		clients.stop()
	}
}

// interruptedRejoin crashes a primary whose last commit has reached the standby, but not its own
// tables. A server that takes such a commit back at its start must fetch it again.
func interruptedRejoin(c *cluster) {
	for _, acknowledges := range []bool{false, true} {
		c.write(c.primary)
		c.follow(c.standby, false)
		rows, commits := c.waitingWrites(1)
		c.awaitRow(c.standby, rows[0])
		c.crash(c.primary)
		c.fail(commits)
		c.failOver()
		c.write(c.primary)

		m := c.standby
		c.start(m, database.Replica)
		c.must(m, "a block of replay", m.BlockReplay(c.lifetime))
		ctx, giveUp := context.WithCancel(c.ctx())
		source := c.route(m)
		follow := c.begin(func(context.Context) error { return m.Follow(ctx, source, acknowledges) })
		for limit := c.within(3 * time.Second); limit.Err() == nil && !follow.ended(); {
			time.Sleep(pause) // Follow may wait for the replay
		}
		c.crash(m)
		giveUp()
		_ = c.result(follow, "the interrupted Follow")

		c.start(m, database.Replica)
		c.follow(m, false)
		c.catchesUp(m)
		c.protect()
	}
}

func rehearsalIsHarmless(c *cluster) {
	c.catchesUp(c.standby)
	for _, m := range []*member{c.primary, c.standby} {
		before := c.inspect(m)
		found, err := m.Rehearse(c.ctx(), nil)
		c.must(m, "Rehearse", err)
		c.require(len(found) == 0, "the rehearsal of %s fails: %v", m, found)
		after := c.inspect(m)
		c.require(before.Started != "" && after.Started == before.Started, "Started of %s is %q, and then %q", m, before.Started, after.Started)
		c.require(after.RunID == before.RunID && after.Writable == before.Writable && after.Waits == before.Waits && after.Source == before.Source,
			"the rehearsal has changed %s from %+v to %+v", m, before, after)
	}
}

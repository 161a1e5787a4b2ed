package contract

import (
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// The promises about replication between running servers.

// followIsRepeatable also requires the same incarnation, because the ledger's standby is named by it.
func followIsRepeatable(c *cluster) {
	runID := c.inspect(c.standby).RunID
	c.disableSync()
	for _, acknowledges := range []bool{false, false, true, true} {
		s := c.follow(c.standby, acknowledges)
		c.require(s.RunID == runID, "Follow has changed the incarnation from %s to %s", runID, s.RunID)
		c.catchesUp(c.standby)
		c.must(c.standby, "a pause of replay", c.standby.PauseReplay(c.ctx()))
		c.write(c.primary)
	}
}

func enableSyncWaits(c *cluster) {
	c.enableSync()
	c.cutStandby()
	_, commits := c.waitingWrites(2)
	c.rejoin()
	c.succeed(commits)

	c.follow(c.standby, false)
	rows, commits := c.waitingWrites(1)
	c.awaitRow(c.standby, rows[0])
	c.keepsWaiting("a commit that only an asynchronous replica has", commits...)
	c.rejoin()
	c.succeed(commits)
}

func enableSyncRefusesLag(c *cluster) {
	c.disableSync()
	c.follow(c.standby, true)
	c.standby.SetLink(LinkStalled)
	clients := c.load(c.primary)
	err := c.primary.EnableSync(c.within(2*time.Second), c.standby.Peer())
	c.require(err != nil, "EnableSync succeeds although the standby receives nothing")
	c.require(!c.inspect(c.primary).Waits, "commits wait for a standby that is far behind")
	clients.more(10)

	c.standby.SetLink(LinkUp)
	c.enableSync()
	clients.more(10)
	c.standby.SetLink(LinkStalled) // so that it must have the earlier commits already
	c.catchUp(c.standby)
	c.disableSync()
	clients.stop()
}

func enableSyncWaitsForOne(c *cluster) {
	third := c.add()
	c.start(third, database.Replica)
	onlyThirdReceives := func() {
		c.enableSync()
		c.cutStandby()
		rows, commits := c.waitingWrites(1)
		c.awaitRow(third, rows[0])
		c.keepsWaiting("a commit that only a third member has", commits...)
		c.rejoin()
		c.succeed(commits)
	}
	c.follow(third, false)
	onlyThirdReceives()

	c.follow(third, true)
	if c.has(WaitsByName) {
		onlyThirdReceives()
	} else {
		c.enableSyncBesideAnother()
	}
	c.follow(third, false)
	c.crash(third)
	c.members = c.members[:2]
}

// enableSyncBesideAnother is for a kind on which any replica's acknowledgement ends a commit.
func (c *cluster) enableSyncBesideAnother() {
	c.cutStandby()
	c.write(c.primary) // so the other replica is connected, and acknowledges
	c.standby.SetLink(LinkUp)
	c.follow(c.standby, true)
	c.catchesUp(c.standby)
	if !c.has(EnableSyncEvicts) {
		err := c.primary.EnableSync(c.within(2*time.Second), c.standby.Peer())
		c.require(err != nil, "EnableSync succeeds although another replica acknowledges commits")
		return
	}
	c.enableSync()
	c.cutStandby()
	_, commits := c.waitingWrites(1)
	c.rejoin()
	c.succeed(commits)
}

func disableSyncReleases(c *cluster) {
	c.cutStandby()
	_, commits := c.waitingWrites(4)
	c.disableSync()
	c.succeed(commits)
	c.disableSync()
	c.load(c.primary).stop()
}

func heartbeats(c *cluster) {
	if c.heartbeats == 0 {
		c.require(c.lastHeartbeat(c.primary) == dbstate.Heartbeat{}, "there is a heartbeat before the first one")
	}
	first := c.nextHeartbeat()
	for range 2 { // a number may be repeated
		c.require(c.hasReceived(c.commitHeartbeat(first)), "the standby lacks a heartbeat that has succeeded")
	}
	c.require(c.lastHeartbeat(c.primary) == first, "the primary lacks its heartbeat")
	c.catchesUp(c.standby)
	c.require(c.lastHeartbeat(c.standby) == first, "the standby has not applied the heartbeat")

	_, err := c.standby.CommitHeartbeat(c.ctx(), c.nextHeartbeat())
	c.require(err != nil && c.lastHeartbeat(c.standby) == first, "a read-only server commits a heartbeat")

	c.must(c.standby, "a pause of replay", c.standby.PauseReplay(c.ctx()))
	c.require(c.hasReceived(c.commitHeartbeat(c.nextHeartbeat())), "HasReceived ignores what is not applied yet")
	c.require(c.lastHeartbeat(c.standby) == first, "LastHeartbeat reports a heartbeat that is not applied yet")

	c.cutStandby()
	next := c.nextHeartbeat()
	waiting := c.begin(func(ctx context.Context) error {
		_, err := c.primary.CommitHeartbeat(ctx, next)
		return err
	})
	c.keepsWaiting("a heartbeat that no standby can acknowledge", waiting)
	c.disableSync()
	if err := c.result(waiting, "the heartbeat"); !errors.Is(err, database.ErrUnconfirmed) {
		c.must(c.primary, "a heartbeat that DisableSync released", err)
	}
	c.require(!c.hasReceived(c.commitHeartbeat(c.nextHeartbeat())), "a disconnected standby reports a new heartbeat")
}

func (c *cluster) nextHeartbeat() dbstate.Heartbeat {
	c.heartbeats++
	return dbstate.Heartbeat{Data: "shop", Number: c.heartbeats}
}

func (c *cluster) commitHeartbeat(h dbstate.Heartbeat) (position string) {
	position, err := c.primary.CommitHeartbeat(c.ctx(), h)
	c.must(c.primary, "CommitHeartbeat", err)
	return position
}

func (c *cluster) lastHeartbeat(m *member) dbstate.Heartbeat {
	h, err := m.LastHeartbeat(c.ctx())
	c.must(m, "LastHeartbeat", err)
	return h
}

func (c *cluster) hasReceived(position string) bool {
	has, err := c.standby.HasReceived(c.ctx(), position)
	c.must(c.standby, "HasReceived", err)
	return has
}

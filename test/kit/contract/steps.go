package contract

import (
	"bytes"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// The keeper's procedures. Each checks what the contract promises of its steps.

func (c *cluster) start(m *member, role database.Role) {
	if role == database.Replica && c.fork != "" {
		c.must(m, "Trim", m.Trim(c.ctx(), c.fork))
	}
	c.must(m, "Start", m.Start(c.ctx(), role))
	c.isReadOnly(m, "after Start")
}

func (c *cluster) crash(m *member) {
	c.must(m, "a crash", m.Crash(c.ctx()))
	c.awaitGone(m)
}

// restart crashes a server and starts it again.
func (c *cluster) restart(m *member, role database.Role) {
	c.crash(m)
	c.start(m, role)
}

func (c *cluster) catchUp(m *member) dbstate.State {
	s, err := m.CatchUp(c.ctx())
	c.must(m, "CatchUp", err)
	c.require(s.Up && !s.Writable && !s.Connected, "CatchUp on %s returns %+v", m, s)
	c.isReadOnly(m, "after CatchUp")
	c.hasAcknowledged(m, "after CatchUp")
	return s
}

func (c *cluster) makeWritable(m *member, wait bool) {
	c.must(m, "Promote", m.Promote(c.ctx(), wait))
	c.awaitState(m, "is a primary", func(s dbstate.State) bool {
		return s.Writable && s.Waits == wait && !s.Source.IsValid()
	})
}

// promote makes a server writable in its own right, as when the last primary gets the group again.
func (c *cluster) promote(m *member, wait bool) {
	c.catchUp(m)
	c.makeWritable(m, wait)
}

// failOver promotes the standby. The former primary is the next standby.
func (c *cluster) failOver() dbstate.State {
	s := c.catchUp(c.standby)
	c.makeWritable(c.standby, false)
	c.swap(s.Position)
	return s
}

func (c *cluster) swap(fork string) {
	c.primary, c.standby, c.fork = c.standby, c.primary, fork
	c.expect(dbstate.Peer{})
}

// expect passes on what the ledger would say.
func (c *cluster) expect(standby dbstate.Peer) {
	for _, m := range c.members {
		e := dbstate.Expected{Fork: c.fork}
		if m == c.primary {
			e.Standby = standby
		}
		for _, other := range c.members {
			if other != m {
				e.Members = append(e.Members, other.Peer())
			}
		}
		m.Expect(e)
	}
}

// route is the primary as a member reaches it.
func (c *cluster) route(m *member) dbstate.Peer {
	source, err := m.Route(c.primary.Peer())
	c.must(m, "a route to the primary", err)
	return source
}

func (c *cluster) follow(m *member, acknowledges bool) dbstate.State {
	source := c.route(m)
	c.must(m, "Follow", m.Follow(c.ctx(), source, acknowledges))
	c.isReadOnly(m, "after Follow")
	return c.awaitState(m, "replicates as Follow asked", func(s dbstate.State) bool {
		return s.Source == source.Address && s.Connected && s.Applying && s.Acknowledges == acknowledges
	})
}

func (c *cluster) enableSync() {
	c.must(c.primary, "EnableSync", c.primary.EnableSync(c.ctx(), c.standby.Peer()))
	c.fork = ""
	c.expect(c.standby.Peer())
	c.awaitState(c.primary, "waits for its standby", func(s dbstate.State) bool { return s.Waits })
}

func (c *cluster) disableSync() {
	c.expect(dbstate.Peer{})
	c.must(c.primary, "DisableSync", c.primary.DisableSync(c.ctx()))
	c.awaitState(c.primary, "waits for nobody", func(s dbstate.State) bool { return !s.Waits })
}

// rejoin starts the standby if it is down, and makes replication to it synchronous.
func (c *cluster) rejoin() {
	c.standby.SetLink(LinkUp)
	if c.standby.Check(c.lifetime).Process == dbstate.ProcessGone {
		c.start(c.standby, database.Replica)
	}
	c.follow(c.standby, true)
	c.enableSync()
}

// protect is rejoin, and shows that both servers then have the same rows, with all acknowledged ones.
func (c *cluster) protect() {
	c.rejoin()
	c.write(c.primary)
	c.hasAcknowledged(c.primary, "in the end")
	c.catchesUp(c.standby)
}

// cutStandby returns when the standby has lost its connection.
func (c *cluster) cutStandby() {
	c.standby.SetLink(LinkCut)
	c.awaitState(c.standby, "is disconnected", func(s dbstate.State) bool { return !s.Connected })
}

// stopWrites is a Demote with little time. After an error the server may run on, so it is repeated.
func (c *cluster) stopWrites(m *member) {
	c.await("Demote succeeds on "+m.name, func() (bool, any) {
		err := m.Demote(c.within(3*time.Second), false)
		return err == nil, err
	})
}

// copyOfPrimary is the stream that Send writes.
func (c *cluster) copyOfPrimary() []byte {
	var stream bytes.Buffer
	c.must(c.primary, "Send", c.primary.Send(c.ctx(), &stream))
	return stream.Bytes()
}

func (c *cluster) replace(m *member, stream []byte) {
	before := c.inspect(m)
	c.must(m, "Replace", m.Replace(c.ctx(), bytes.NewReader(stream)))
	c.isReadOnly(m, "after Replace")
	after := c.inspect(m)
	c.require(after.Copy != before.Copy && after.Copy != c.inspect(c.primary).Copy && after.RunID != before.RunID,
		"%s was the copy %s with the incarnation %s, and is %s with %s after Replace",
		m, before.Copy, before.RunID, after.Copy, after.RunID)
}

package contract

import (
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// The promise about the signals from which the keeper's doubts come.

// readSignals passes no token, so a driver's first reading reports nothing.
func (c *cluster) readSignals(m *member) dbstate.Signals {
	s, err := m.Signals(c.ctx(), "")
	c.must(m, "Signals", err)
	c.require(s.Since <= s.Now, "%s reports events from the future: %+v", m, s)
	return s
}

// staysQuiet runs work between two readings of both servers.
func (c *cluster) staysQuiet(what string, work func()) {
	pair, tokens := []*member{c.primary, c.standby}, map[*member]string{}
	for _, m := range pair {
		tokens[m] = c.readSignals(m).Token
	}
	work()
	for _, m := range pair {
		s := c.readSignals(m)
		quiet := dbstate.Signals{Token: tokens[m], Now: s.Now, Since: s.Since}
		c.require(s == quiet, "after %s, %s reports %+v instead of %+v", what, m, s, quiet)
	}
}

func signalsReportOnlyEvents(c *cluster) {
	c.staysQuiet("clients' writes", func() {
		clients := c.load(c.primary)
		clients.more(10)
		clients.stop()
	})
	c.staysQuiet("heartbeats", func() { heartbeats(c) })
	c.protect()
	var commits []*call
	c.staysQuiet("commits that still wait", func() {
		c.cutStandby()
		_, commits = c.waitingWrites(2)
	})
	c.rejoin()
	c.succeed(commits)
	if !c.standby.Abilities().MayDiffer {
		return
	}
	before := c.readSignals(c.standby)
	c.restart(c.standby, database.Replica)
	c.protect()
	s := c.readSignals(c.standby)
	c.require(s.Restarted && !s.Bypassed && s.Token != before.Token, "after a restart, %s reports %+v", c.standby, s)
	c.staysQuiet("a restart that was reported", func() {})
}

package proof

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// cluster is a pair that is well, as the ledger has it.
type cluster struct {
	Pair
	group   arbiter.Group
	dead    bool // the writer
	cutOff  bool // the judging node
	unsent  bool // the partner judges, with a report that the ledger lacks
	stopped bool // the writer's server, in order
	overdue bool // the standby's check
}

func (c cluster) known() Known {
	r := arbiter.Record{Version: arbiter.Version, Nodes: map[string]arbiter.Node{},
		Groups: map[string]arbiter.Group{"db": c.group}}
	for _, s := range []Side{c.Primary, c.Standby} {
		report := arbiter.Served{RunID: s.RunID, Copy: s.Node}
		if s.Reports {
			report.Facts = s.Facts.String()
		}
		if s.Node == c.Primary.Node {
			report.Committed = arbiter.Heartbeat{Data: "D", Epoch: 1, Number: 100, Last: c.stopped}
		}
		r.Nodes[s.Node] = arbiter.Node{Knows: arbiter.Version,
			Servers: arbiter.Servers(map[string]arbiter.Served{"db": report})}
	}
	alive := func(node string) bool { return !c.cutOff && (!c.dead || node != c.Primary.Node) }
	k := Known{Record: r, Group: "db", Fresh: alive, Alive: alive, Obstacle: func(string) string { return c.Obstacle }}
	k.CheckOverdue = c.overdue
	if c.unsent {
		own, _ := r.Nodes[c.Standby.Node].Server("db")
		k.Newer = map[string]arbiter.Served{c.Standby.Node: own}
	}
	return k
}

func TestTheLedgerAndTheProofTogether(t *testing.T) {
	alone := func(c *cluster) { c.group.Data.Standby, c.group.Data.RunID = "", "" }
	for name, row := range map[string]struct {
		change        func(*cluster)
		level, toMove Level
		why           string
	}{
		"all is well":             {func(*cluster) {}, Proved, Proved, ""},
		"the primary is alone":    {alone, Broken, Broken, "may be missing transactions"},
		"it is alone for a cause": {func(c *cluster) { alone(c); c.Primary.Breaks = "no log" }, Broken, Broken, "db1: no log"},
		"the copy isn't trusted":  {func(c *cluster) { alone(c); c.group.Data.Copies = "db1=db1" }, Broken, Broken, "needs a rebuild"},
		"the standby is behind":   {func(c *cluster) { c.Standby.Applied = 60 }, Unproved, Unproved, "40 s behind"},
		"it is on standby":        {func(c *cluster) { c.Obstacle = "standby" }, Complete, Complete, "standby"},
		"the standby has restarted right after the pairing": {
			func(c *cluster) { c.Standby.RunID = "other" }, Broken, Broken, "has restarted",
		},
		"the standby of a dead primary stays entitled": {
			func(c *cluster) { c.dead, c.Standby.Receiving, c.Standby.Advancing = true, false, false }, Proved, Proved, "",
		},
		"so does that of a server which is closed": {func(c *cluster) { c.Primary.Writable = false }, Proved, Proved,
			""},
		"a primary that misses a look proves nothing": {func(c *cluster) { c.Primary.Facts = Facts{} }, Unproved,
			Complete, "db1 is not responding"},
		"unless it knows that it can't apply": {
			func(c *cluster) { c.dead, c.Standby.Breaks = true, "it can't apply" }, Broken, Broken, "can't apply",
		},
		"or lacks a heartbeat":                   {func(c *cluster) { c.dead, c.Standby.Lacks = true, "it lacks 3 s" }, Broken, Broken, "lacks 3 s"},
		"a node that is cut off entitles nobody": {func(c *cluster) { c.cutOff = true }, Unproved, Unproved, "has not reported"},
		"not even itself, though it sees its own server": {
			func(c *cluster) { c.cutOff, c.unsent = true, true }, Unproved, Unproved, "has not reported",
		},
		"the standby of a primary which is being stopped gets a planned move": {
			func(c *cluster) { c.stopped, c.Primary.HasHeartbeat = true, false }, Unproved, Complete, "does not commit",
		},
		"without a primary, the standby's check must be recent": {
			func(c *cluster) { c.dead, c.overdue = true, true }, Unproved, Proved, "has not reported",
		},
		"a slot that the move would lose refuses only a switchover": {
			func(c *cluster) { c.Standby.Loses = "it has no copy of a slot" }, Proved, Unproved, "",
		},
		"a stop can't wait for that slot": {
			func(c *cluster) { c.Standby.Loses, c.stopped = "it has no copy of a slot", true }, Proved, Proved, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			data := arbiter.Data{Primary: "db1", Epoch: 1, Standby: "db2", RunID: "life", Serial: 7, Copies: "db1=db1 db2=db2"}
			c := cluster{Pair: well(), group: arbiter.Group{Epoch: 1, Holder: arbiter.Boot{Node: "db1"}, Data: data}}
			row.change(&c)
			if v := c.known().Verdict("db2"); v.Level != row.level || !strings.Contains(v.Why, row.why) {
				t.Errorf("%v: %q, want %v: %q", v.Level, v.Why, row.level, row.why)
			}
			if v := c.known().ForMove("db2"); v.Level != row.toMove {
				t.Errorf("for a planned move it is %v, want %v", v.Level, row.toMove)
			}
		})
	}
}

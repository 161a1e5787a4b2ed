package arbitertest

import (
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// database is a command about the database behind the first group, or nil: mostly what its holder would propose next, and
// rarely an operator's word.
func (c *Commands) database(self arbiter.Boot, r arbiter.Record) arbiter.Command {
	group := c.Groups[0]
	g := r.Groups[group]
	epoch := c.number(g.Epoch)
	switch {
	case !c.Databases || !r.AtLeast(withData):
		return nil
	case c.one(30):
		to := pick(c.Rand, append(slices.Clone(c.Nodes), "", "")) // forgotten again, so that others may have the group
		return arbiter.AcceptLoss{Node: self.Node, Group: group, Epoch: epoch, To: to, Operator: "ops", Reason: "it was filled", At: 13}
	case r.AtLeast(withCycles) && g.Data.Primary != "" && (c.one(25) || g.Data.Ordinary != "" && c.one(4)):
		undo := g.Data.Ordinary != "" && !c.one(4)
		return arbiter.Detach{Node: self.Node, Group: group, Epoch: epoch, Operator: "ops", Undo: undo, Seen: c.number(g.Data.Serial)}
	case r.KnowsCopies() && g.Data.Primary != "" && (c.one(25) || g.Data.CopyOf(self.Node) == "" && c.one(2)):
		id := pick(c.Rand, []string{"copy-1", "copy-1", "copy-1", "copy-2", ""})
		return arbiter.Trust{Node: self.Node, Group: group, Copy: id, Seen: c.number(g.Data.Distrusts), Members: strings.Join(c.Nodes, " ")}
	case g.Holder != self && !c.one(50), c.one(3):
		return nil
	case !g.Writes():
		return arbiter.SetPrimary{Group: group, Boot: c.boot(self), Epoch: epoch, RunID: c.runID(), Position: "0-1-7",
			At: 12}
	case c.one(3):
		return arbiter.DropStandby{Group: group, Boot: c.boot(self), Epoch: epoch, Gap: r.KnowsCopies() && c.one(8)}
	}
	standby := pick(c.Rand, c.Nodes)
	for _, name := range c.Nodes {
		if told, _ := r.Nodes[name].Server(group); name != self.Node && told.RunID != "" && !c.one(5) {
			standby = name
		}
	}
	told, _ := r.Nodes[standby].Server(group)
	return arbiter.AddStandby{Group: group, Boot: c.boot(self), Epoch: epoch, Standby: standby, RunID: told.RunID, Seen: c.number(g.Data.Serial)}
}

// databases has the partner of a database take over from its writer, and the writer come back too late.
func databases(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	a, b, c := Boot("a"), Boot("b"), Boot("c")
	for _, boot := range []arbiter.Boot{a, b, c} {
		w.must(arbiter.Register{Boot: boot, Seen: w.record.Nodes[boot.Node].Renewals, Knows: arbiter.Version,
			Nodes: Nodes})
	}
	renewal := func(boot arbiter.Boot, runID string) {
		text := arbiter.Servers(map[string]arbiter.Served{"mysql": {RunID: runID, Note: "follows"}})
		w.must(arbiter.Renew{Boot: boot, Seen: w.record.Nodes[boot.Node].Renewals, Servers: text})
	}
	take := func(boot arbiter.Boot, runID string) arbiter.Take {
		return arbiter.Take{Group: "mysql", Boot: boot, Protection: arbiter.ProtectFence, Addresses: "10.0.0.1", RunID: runID, Seen: arbiter.See(w.record, "mysql")}
	}
	w.must(arbiter.AcceptLoss{Node: "c", Group: "mysql", To: "a", Operator: "ops", Reason: "it was filled"})
	w.refused(arbiter.Incomplete, take(b, "b1"))
	w.must(take(a, "a1"))
	w.must(arbiter.SetPrimary{Group: "mysql", Boot: a, Epoch: 1, RunID: "a1", Position: "0-1-7"})
	w.refused(arbiter.Busy, arbiter.AcceptLoss{Node: "c", Group: "mysql", Epoch: 1, To: "b", Operator: "ops", Reason: "impatient"})
	renewal(b, "b1")
	w.refused(arbiter.Stale, arbiter.AddStandby{Group: "mysql", Boot: a, Epoch: 1, Standby: "b", RunID: "b2", Seen: w.record.Groups["mysql"].Data.Serial})
	w.must(arbiter.AddStandby{Group: "mysql", Boot: a, Epoch: 1, Standby: "b", RunID: "b1", Seen: w.record.Groups["mysql"].Data.Serial})
	w.must(arbiter.DropStandby{Group: "mysql", Boot: a, Epoch: 1, Gap: true})
	w.refused(arbiter.Incomplete, take(b, "b1"))
	w.refused(arbiter.Incomplete, arbiter.AddStandby{Group: "mysql", Boot: a, Epoch: 1, Standby: "b", RunID: "b1", Seen: w.record.Groups["mysql"].Data.Serial})
	w.must(arbiter.Trust{Node: "b", Group: "mysql", Copy: "copy-b", Seen: w.record.Groups["mysql"].Data.Distrusts})
	w.must(arbiter.Renew{Boot: b, Seen: w.record.Nodes["b"].Renewals, Servers: arbiter.Servers(map[string]arbiter.Served{"mysql": {RunID: "b1", Copy: "copy-b", Facts: "{}"}})})
	w.must(arbiter.AddStandby{Group: "mysql", Boot: a, Epoch: 1, Standby: "b", RunID: "b1", Seen: w.record.Groups["mysql"].Data.Serial})
	w.must(take(b, "b1"))
	w.refused(arbiter.NotYours, arbiter.DropStandby{Group: "mysql", Boot: a, Epoch: 1})
	w.must(arbiter.Release{Group: "mysql", Boot: a, Epoch: 2})
	w.must(arbiter.SetPrimary{Group: "mysql", Boot: b, Epoch: 2, RunID: "b1", Position: "0-1-9"})
	w.must(arbiter.Release{Group: "mysql", Boot: b, Epoch: 2})
	w.refused(arbiter.Incomplete, take(a, "a1"))

	// An attach that was under way for long does not end the next detach.
	detach := arbiter.Detach{Node: "b", Group: "mysql", Epoch: 2, Operator: "ops"}
	w.must(detach)
	attach := detach
	attach.Undo, attach.Seen = true, w.record.Groups["mysql"].Data.Serial
	w.must(attach)
	w.must(detach)
	w.refused(arbiter.Stale, attach)
	w.read()
}

// runID picks one of a few run IDs, so that it often matches the one in the ledger.
func (c *Commands) runID() string { return pick(c.Rand, []string{"life-1", "life-1", "life-2", ""}) }

func (c *Commands) servers(r arbiter.Record) string {
	if !c.Databases || !r.AtLeast(withData) {
		return ""
	}
	all := map[string]arbiter.Served{}
	for _, group := range c.Groups {
		if !c.one(4) {
			renewal := arbiter.Heartbeat{Data: "D", Epoch: r.Groups[group].Data.Epoch, Number: r.Index}
			all[group] = arbiter.Served{RunID: c.runID(), Note: "follows", Copy: "copy-1", Committed: renewal,
				Facts: "{}"}
		}
	}
	return arbiter.Servers(all)
}

// unfenced has a standby clear a primary that still runs, and an operator then choose another node.
func unfenced(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	a, b := Boot("a"), Boot("b")
	for _, node := range Nodes {
		w.must(arbiter.Register{Boot: Boot(node), Seen: w.record.Nodes[node].Renewals, Knows: arbiter.Version, Nodes: Nodes})
	}
	accept := arbiter.AcceptOf(arbiter.Released, arbiter.PowerOffVerified, arbiter.StandbyDetached)
	w.must(arbiter.AcceptLoss{Node: "c", Group: "db", To: "a", Operator: "ops", Reason: "db init"})
	w.must(arbiter.Take{Group: "db", Boot: a, Protection: arbiter.ProtectLease, Addresses: "10.0.0.1", RunID: "a1"})
	w.must(arbiter.SetPrimary{Group: "db", Boot: a, Epoch: 1, RunID: "a1"})
	w.must(arbiter.Renew{Boot: b, Seen: w.record.Nodes["b"].Renewals, Servers: arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "b1"}})})
	w.must(arbiter.AddStandby{Group: "db", Boot: a, Epoch: 1, Standby: "b", RunID: "b1", Seen: w.record.Groups["db"].Data.Serial})
	w.must(arbiter.Assign{Group: "db", Boot: a, Epoch: 1, Seen: w.record.Nodes["a"].Renewals, Addresses: "10.0.0.1", Protection: arbiter.ProtectFence, Accept: accept})
	w.must(arbiter.Take{Group: "db", Boot: b, Protection: arbiter.ProtectFence, Accept: accept, Addresses: "10.0.0.1", RunID: "b1", Seen: arbiter.See(w.record, "db")})
	detached := arbiter.Clear{Group: "db", Boot: b, Epoch: 2, Suspect: a, Evidence: arbiter.StandbyDetached}
	w.must(detached)
	w.must(arbiter.AcceptLoss{Node: "c", Group: "db", Epoch: 2, To: "b", Operator: "ops", Reason: "lost"})
	w.refused(arbiter.Unacceptable, detached)
	w.read()
}

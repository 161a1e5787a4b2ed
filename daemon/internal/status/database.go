package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// DatabaseCase is the input with which package proof explains the state of a group's database.
func DatabaseCase(cl *snapshot.Cluster, g *snapshot.Group) proof.Case {
	known := fitness.Proof(cl, g)
	known.Alive = func(node string) bool { return !cl.Silent(node) || cl.Failsafe(node) }
	if g.Server != nil && g.Server.Unsent.Facts != "" {
		known.Newer = map[string]arbiter.Served{cl.Self: g.Server.Unsent}
	}
	return proof.Case{
		Known: known, Name: g.Name, Members: g.Config.Members, Unread: unread(cl, cl.Record.Groups[g.LedgerName].Data),
		Services: len(g.Config.Services) > 0, Async: g.Config.Async,
		PoweredOn: func(node string) bool { return poweredOn(cl, node) },
		Heard: func(node string) bool {
			return cl.Pulses[node].At > cl.Pulses[node].Began && (node == cl.Self || !cl.Failsafe(node))
		},
	}
}

// dataDown says why the group's database takes no writes. It is zero with proof that it does, and
// without a database. Two codes need no human: [problem.DatabaseSettling] passes, and
// [problem.DatabaseUnreported] means that this node does not know yet.
func dataDown(cl *snapshot.Cluster, g *snapshot.Group) problem.Problem {
	if !g.HasDatabase {
		return problem.Problem{}
	}
	return g.Proof.Down(cl.Now, DatabaseCase(cl, g))
}

// dataSuccessor names the partner that is proved to have every acknowledged write. Why is zero only
// if that one can take over, or there is no database. [problem.DatabaseSettling] passes.
func dataSuccessor(cl *snapshot.Cluster, g *snapshot.Group) (node string, why problem.Problem) {
	if !g.HasDatabase {
		return "", problem.Problem{}
	}
	return g.Proof.Successor(cl.Now, DatabaseCase(cl, g))
}

// spare names the replica that the primary would make its standby. That choice may be a second old,
// so the replica's own report must still support it.
func spare(primary, replica proof.Side) string {
	if primary.Nominee == "" && replica.Fresh && replica.Up {
		return primary.Spare
	}
	return primary.Nominee
}

// databaseStatus is nil for a group without a database.
func databaseStatus(cl *snapshot.Cluster, g *snapshot.Group, drift []dbstate.Problem) *api.Database {
	in := cl.Record.Groups[g.LedgerName]
	if !g.HasDatabase {
		return nil
	}
	s := &api.Database{
		Primary: in.Data.Primary, Since: wallTime(in.Data.At), Standby: in.Data.Standby, LossAccepted: in.Data.LossAccepted, Fork: in.Data.Fork(cl.Self),
		DetachedBy: in.Data.DetachedBy, Restored: in.Data.Known() && in.Data.Primary == "",
		Unopened: in.Data.Primary != "" && in.Data.Epoch == 0, Unread: unread(cl, in.Data), ReplicaProblems: []api.Problem{},
	}
	known := DatabaseCase(cl, g)
	primary := known.Side(in.Data.Primary)
	s.NoWrites, s.Synchronous = dataDown(cl, g), primary.Writable && primary.Waits
	if loss, pending := known.SlotLoss(in.Data.Standby); !pending {
		s.LostByMove = loss.What
	}
	s.Clients = string(known.Clients().State)
	s.Spare = spare(primary, known.Side(primary.Spare))
	s.Named = s.Unopened || s.Standby == "" && in.Data.GivenUp > 0 && in.Data.Epoch == in.Data.GivenUp+1
	for _, name := range slices.Sorted(maps.Keys(g.Config.Priority)) {
		s.Nodes = append(s.Nodes, databaseNode(cl, g, name))
		s.ReplicaProblems = append(s.ReplicaProblems, present(g.Proof.Replica(name))...)
	}
	addReplication(cl, g, s)
	if g.Server == nil {
		return s
	}
	r := g.Server.Report
	s.Server = &api.DatabaseServer{
		Up: r.Up, Writable: r.Writable, Version: r.Version, Position: r.Position, Waiting: r.Waiting, AnswersHeld: r.AnswersHeld,
		OldestWaitMS: r.OldestWait.Milliseconds(), LagMS: -1, Doing: r.Doing, Failed: r.Failed, Stopped: r.Stop.Ordered,
		NotSetUp: r.NotSetUp || !in.Data.Known() && !s.Unread, Undecided: r.Undecided, FurtherReplica: FurtherReplica(cl, g, r),
	}
	s.Server.Copying = copyingStatus(r.Copying)
	if r.Lag >= 0 {
		s.Server.LagMS = r.Lag.Milliseconds()
	}
	if in.Data.IsDetached() { // nothing is promised, so nothing is wrong
		return s
	}
	r.Problems = slices.Concat(r.Problems, drift)
	for _, p := range r.Problems {
		s.Server.Problems = append(s.Server.Problems, api.DatabaseProblem{Code: cmp.Or(p.Code, problem.Other), Text: p.Text, Remedy: p.Remedy, Command: p.Command, Breaks: p.Breaks, Kept: p.Kept})
	}
	if r.Errant != nil {
		s.Server.Errant = describeErrant(r.Errant, cl.Self, g.Name)
	}
	s.Warnings = problem.Texts(DatabaseWarnings(cl, g, r))
	return s
}

// FurtherReplica reports whether this node's server is read-only, and is not needed as the standby.
func FurtherReplica(cl *snapshot.Cluster, g *snapshot.Group, r database.Report) bool {
	data := cl.Record.Groups[g.LedgerName].Data
	return !r.Writable && (cl.Passive(g, cl.Self) || data.Standby != "" && data.Standby != cl.Self && data.Primary != cl.Self)
}

// databaseNode is a member's server. The last report of a node that is off or silent is not shown
// as current; only the heartbeats that it had stay, for an operator who must choose a copy.
func databaseNode(cl *snapshot.Cluster, g *snapshot.Group, name string) api.DatabaseNode {
	c := DatabaseCase(cl, g)
	data, side, verdict := cl.Record.Groups[c.Group].Data, c.Side(name), c.Verdict(name)
	reported, _ := cl.Record.Nodes[name].Server(c.Group)
	n := api.DatabaseNode{
		Node: name, Up: side.Answers(reported), Detached: data.IsOrdinary(name), Async: slices.Contains(c.Async, name),
		MayTakeOver: verdict.Level == proof.Proved, Complete: verdict.Whole(), Why: verdict.Why, Note: reported.Note,
		Untrusted: name != data.Primary && !side.Trusted, Outdated: side.Lacks != "", Received: max(side.Received, side.Applied), Applied: side.Applied,
	}
	if n.MayTakeOver {
		n.Why = "" // see failoverWarnings
	}
	switch {
	case cl.Record.Nodes[name].Fenced && !poweredOn(cl, name):
		n.Off, n.Up, n.MayTakeOver, n.Note = true, false, false, ""
	case cl.Record.Nodes[name].Fenced || !c.Alive(name):
		n.Unknown, n.Up, n.MayTakeOver, n.Note = true, false, false, ""
	case !c.Heard(name):
		n.Unknown, n.Up, n.Note = true, false, ""
	case side.LockedOut && !side.Up:
		n.Unknown, n.Note = true, ""
	case side.FullDisk != "" && name != data.Primary && n.MayTakeOver:
		n.MayTakeOver, n.Why = false, proof.FullDisk(name, side.FullDisk).What
	case cl.Record.Nodes[name].OutOfService != "" && name != data.Primary && n.MayTakeOver:
		n.MayTakeOver, n.Why = false, name+" is out of service"
	}
	return n
}

// unread reports whether the ledger may know a database although this node's record has none. A
// record is empty after a start, and is up to date once it has this boot.
func unread(cl *snapshot.Cluster, data arbiter.Data) bool {
	return !data.Known() && cl.Record.Nodes[cl.Self].Boot != cl.Boot
}

// databaseProblems are the [DatabaseWarnings] of a group, in words that name it.
func databaseProblems(cl *snapshot.Cluster, g *snapshot.Group) (out []api.Problem) {
	if g.Server == nil {
		return nil
	}
	for _, p := range DatabaseWarnings(cl, g, g.Server.Report) {
		out = append(out, OfGroup(g.Name, problem.DatabaseSubject(g.Name), p))
	}
	return out
}

// serverHasRecovered reports whether a node's last beat contradicts a problem that it has published of
// its own server. Findings follow some seconds behind the beats.
func serverHasRecovered(snap *snapshot.Snapshot, node string, p api.Problem) bool {
	g := snap.Group(p.Group)
	if g == nil || p.Node != node || !p.Code.OfDatabase() {
		return false
	}
	s := fitness.Proof(snap.Cluster, g).Side(node)
	if p.DeniesFailover && DatabaseCase(snap.Cluster, g).Replicates(node) && !s.Errant && s.Lacks == "" {
		return true
	}
	if p.Code == problem.NeedsCopy {
		return s.Receiving && s.Trusted && !s.NotSetUp
	}
	answers := p.Code == problem.ServerDown || p.Code == problem.ServerSilent
	return s.Up && (answers || p.Code == problem.RefusesEverybody && !s.RefusesEverybody())
}

// failoverWarnings are about a standby that can take over nevertheless. Every node derives them from
// the ledger, so they are not published, and raise no alarm.
func failoverWarnings(cl *snapshot.Cluster, g *snapshot.Group) []api.Problem {
	if g.HasDatabase {
		if p := DatabaseCase(cl, g).Warning(); !p.IsZero() {
			return []api.Problem{OfGroup(g.Name, problem.DatabaseSubject(g.Name), p)}
		}
	}
	return nil
}

// DatabaseWarnings say what could lose writes, or keeps this node's server out of service. They are
// published, so no text has a number that changes by itself. The texts do not name the group.
func DatabaseWarnings(cl *snapshot.Cluster, g *snapshot.Group, r database.Report) []problem.Problem {
	c, self := DatabaseCase(cl, g), cl.Self
	in := cl.Record.Groups[c.Group]
	switch { // db init repairs what is wrong with the server, or names it
	case in.Data.IsDetached() || c.Unread:
		return nil
	case !in.Data.Known():
		return denyFailover(c.Unnamed())
	case r.NotSetUp && !r.Stop.Ordered && in.Data.Primary != self:
		return denyFailover(c.NeedsCopy(self, self+" is not set up as a replica yet"))
	}
	var out []problem.Problem
	side := c.Side(self)
	if side.Lacks != "" {
		out = append(out, c.Outdated(side))
	}
	explained := side.OnlyCopy || side.BreaksCode == problem.LogBypassed || side.BreaksCode == problem.CommitsMissing
	if in.Data.Primary != self && side.RunID != "" && !side.Trusted && in.Writes() && !explained {
		out = append(out, c.NeedsCopy(self, proof.Untrusted(self)))
	}
	if in.Holder == cl.Boot && in.Writes() {
		out = append(out, standbyWarnings(cl, g, c)...)
	}
	if r.Stop.Ordered && r.Copying.Phase != "" { // a rebuild stops the server, and nobody should start it meanwhile
		return denyFailover(out...)
	}
	if r.Stop.Ordered {
		return denyFailover(append(out, proof.Stopped(self, r.Stop.Undo))...)
	}
	if r.Errant != nil && !side.OnlyCopy && !side.ClaimsRebuild {
		out = append(out, c.HasErrant(self))
	}
	out = denyFailover(out...)
	for _, p := range r.Problems {
		onlyBlocked := p.Code == problem.NotApplying && r.Replay.Blocked != "" // the verdict or the replica problems say if that matters
		mayBeStarting := p.Code == problem.ServerDown && !ServerIsDown(cl, g, r)
		if p.Breaks || p.Warns && !onlyBlocked && !mayBeStarting {
			found := c.Advised(serverProblem(self, p))
			found.DeniesFailover = p.Breaks || p.Code == problem.NeedsRebuild
			out = append(out, found)
		}
	}
	return out
}

// denyFailover sets [problem.Problem.DeniesFailover].
func denyFailover(all ...problem.Problem) []problem.Problem {
	for i := range all {
		all[i].DeniesFailover = true
	}
	return all
}

// standbyWarnings warn on the primary, once it has had no proved standby for a while.
func standbyWarnings(cl *snapshot.Cluster, g *snapshot.Group, c proof.Case) []problem.Problem {
	if slices.Contains(g.Config.Members, ExpectedAway(cl)) { // the verdict still says that no failover is possible
		return nil
	}
	standbyNamed := cl.Record.Groups[c.Group].Data.Standby != "" // the watch may be a second behind
	if !standbyNamed && g.Proof.LongAlone(cl.Now) {
		return []problem.Problem{{
			Code: problem.NoStandby, Node: cl.Self, Remedy: "to see why", Command: problem.Solevip("db", "status", g.Name),
			What: fmt.Sprintf("%s has no synchronous standby: if %[1]s fails, the database is down until it returns", cl.Self),
		}}
	}
	// Without writes there is no proof, and that has a cause of its own.
	if !standbyNamed || !g.Proof.LongUnproved(cl.Now) || !g.Proof.Down(cl.Now, c).IsZero() {
		return nil
	}
	standby, why := g.Proof.Successor(cl.Now, c)
	switch {
	case standby != "": // it was proved just now
		return nil
	case cl.Failsafe(cl.Self) || cl.Failsafe(why.Node) || cl.ReconnectsFor(why.Node) > 0: // the ledger is the cause
		return nil
	case why.Code == problem.Behind:
		why.What = "the replication lag of " + why.Node + " stays too high for a failover"
	}
	return []problem.Problem{why}
}

// serverProblem is a problem of a node's server, as all nodes show it.
func serverProblem(node string, p dbstate.Problem) problem.Problem {
	out := problem.Problem{Code: cmp.Or(p.Code, problem.Other), Node: node, What: node + ": " + p.Text, Remedy: p.Remedy, Command: p.Command}
	if p.Command != "" {
		out.RunOn = node
	}
	return out
}

// halfDetached warns of this node's servers that an unfinished detach has left in a bad state.
func halfDetached(snap *snapshot.Snapshot) (out []api.Problem) {
	cl := snap.Cluster
	for _, g := range snap.Groups {
		data := cl.Record.Groups[g.LedgerName].Data
		if !data.IsDetached() || !g.Config.Member {
			continue
		}
		var r database.Report
		if g.Server != nil {
			r = g.Server.Report
		}
		var why, remedy string
		switch primary := data.Primary == cl.Self; {
		case g.Server == nil && !data.IsOrdinary(cl.Self):
			why, remedy = "still needs solevip to start", "put database: back into the configuration, run solevip reload, then"
		case r.At == 0 || DatabaseCase(cl, g).Side(cl.Self).NotFound != "":
		case primary && !r.Writable:
			why, remedy = "accepts no writes, and solevip will not promote it", "start the server if it is down, then"
		case !primary && r.Writable:
			why, remedy = "is writable, although "+data.Primary+" is the primary", "make the server read-only, then"
		}
		if why != "" {
			out = append(out, api.Problem{
				Code: problem.DetachUnfinished, Group: g.Name, Node: cl.Self,
				What:   fmt.Sprintf("the database of %s is detached, and the server on %s %s", g.Name, cl.Self, why),
				Remedy: remedy, Command: problem.Solevip("db", "detach", g.Name), RunOn: cl.Self,
			})
		}
	}
	return out
}

func copyingStatus(c database.Copying) api.Copying {
	return api.Copying{Phase: c.Phase, Bytes: c.Bytes, TotalBytes: c.Total, BytesPerSecond: c.Rate, LeftMS: c.Left.Milliseconds()}
}

// describeErrant describes errant transactions without their rows, which are private.
func describeErrant(e *database.Errant, node, group string) string {
	if e.Rows.IsZero() {
		return LocateErrant(e)
	}
	return fmt.Sprintf("%s; as root on %s, %s shows the rows", LocateErrant(e), node, problem.Solevip("db", "extra", group))
}

// LocateErrant says where a server's errant transactions are.
func LocateErrant(e *database.Errant) string {
	return fmt.Sprintf("%s (positions: %s)", e.Detail, e.Positions)
}

// ServedGroup is a group whose database is open, and has a partner.
type ServedGroup struct {
	Name         string
	Primary      proof.Side
	HandOverTime time.Duration // the writer reports a refusal within this time
}

// ServedBy lists the databases that a node writes, and could hand over.
func ServedBy(snap *snapshot.Snapshot, node string) (out []ServedGroup) {
	for _, g := range snap.Groups {
		in, primary := snap.Cluster.Record.Groups[g.LedgerName], fitness.Proof(snap.Cluster, g).Side(node)
		if in.Holder.Node == node && in.Data.Standby != "" && primary.Fresh && primary.Writable {
			out = append(out, ServedGroup{g.Name, primary, g.Config.HandOverTime})
		}
	}
	return out
}

// keptOn ends the sentence about a node on standby that could not hand a database over yet.
func keptOn(snap *snapshot.Snapshot, node string) string {
	for _, g := range ServedBy(snap, node) {
		if g.Primary.Refused != "" {
			return fmt.Sprintf(", but is still the primary of %s: %s", g.Name, g.Primary.Refused)
		}
	}
	return ""
}

package daemon

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/proof"
)

// Database is the server behind a group. Its keeper opens it before the addresses come up and after the fence, and closes it
// before they are given back.
type Database struct {
	Server database.Server
	// Peers are the servers of all members, first choice first.
	Peers      []database.Peer
	AloneAfter time.Duration
	Never      bool
	// DownAfter is how long no commit may end on a writer, until it hands over. Zero means 4 s.
	DownAfter time.Duration
	// CloseWithin is how long a planned move waits for transactions to end.
	CloseWithin time.Duration
	// Guard holds back answers to clients while commits wait for a silent partner. It may be nil.
	Guard database.Guard
	// Refuse resets the clients' connections, and refuses new ones. It is called when the server is
	// closed, right before the addresses go down. It may be nil.
	Refuse func() error
	// Rebuild brings new data from a backup; if it is nil, they come from the writer.
	Rebuild *database.RestoreCommand
	// Drift lists the settings that differ between the servers, or wait for a restart. It must not
	// block, and may be nil.
	Drift func() []database.Problem
}

// killing is how much longer a server may take to be killed that can't be closed.
const killing = 10 * time.Second

// demoteTime is how long it may take to demote the service behind a group.
func (g Group) demoteTime() time.Duration {
	if g.Database == nil {
		return g.Demote.Timeout
	}
	return g.Demote.Timeout + g.Database.CloseWithin + killing
}

// keeperOf is nil for a group without a database.
func (d *Daemon) keeperOf(g *group) *database.Keeper {
	if g.o.Database == nil || !g.o.Member || g.left {
		return nil
	}
	k := database.NewKeeper(database.Options{
		Group: g.o.Name, Boot: d.o.Boot, Server: g.o.Database.Server, AloneAfter: g.o.Database.AloneAfter, Never: g.o.Database.Never,
		Guard: g.o.Database.Guard, Agree: d.agreeForKeeper(g), Clock: d.o.Clock, Log: d.o.Log.With("component", "database"),
		Copy: d.copyOf(g.o.Name), DownAfter: g.o.Database.DownAfter,
		Changed: func() { d.mailbox.Post(func(now time.Duration) { d.tendDatabase(now, g) }) },
	})
	if in := g.in(); in != nil {
		k.Inherit(in.Epoch)
	}
	if missed, ok := rundir.Missed(d.o.RunDir, g.o.Name).Read(); ok {
		g.missed = cmp.Or(missed, "writes may have been left out")
		k.Recall(g.missed)
	}
	return k
}

// noteMissed writes that file while the ledger is sealed, and removes it once a ledger knows.
func (d *Daemon) noteMissed(g *group, sealed bool) {
	var err error
	switch missed := g.keeper.Missed(); {
	case d.o.RunDir == "" || (missed == "") == (g.missed == ""):
	case missed == "":
		g.missed, err = "", rundir.Missed(d.o.RunDir, g.o.Name).Remove()
	case sealed:
		g.missed, err = missed, rundir.Missed(d.o.RunDir, g.o.Name).Write(missed)
	}
	if err != nil {
		d.log.Error("missed writes are not noted for the new ledger; after the move run solevip db rebuild on each replica", "group", g.o.Name, "error", err)
	}
}

// tendDatabase takes the news between a group's machine and its keeper.
func (d *Daemon) tendDatabase(now time.Duration, g *group) {
	if !g.hasDatabase(d.record) {
		return
	}
	v := d.view(now)
	g.data.Note(now, v.caseOf(g))
	if g.keeper == nil {
		return
	}
	if in := v.record.Groups[g.nameIn(v.record)]; in.Data.Partner != "" || in.Holder.IsZero() {
		g.alone = never - proof.PairingTime
	} else {
		g.alone = min(g.alone, now)
	}
	g.keeper.Tell(v.standing(g))
	d.noteMissed(g, v.record.Sealed())
	g.noteOutage(now, g.keeper.Report())
	d.moved = true // its facts may have changed
	if r := g.keeper.Report(); r.Life != g.life {
		g.life = r.Life
		d.step(now, g, claim.Served{Life: r.Life})
	}
	d.assess(now, g)
}

// standing is how a group with a database stands.
func (v *view) standing(g *group) database.Standing {
	in := v.record.Groups[g.nameIn(v.record)]
	s := database.Standing{Self: v.o.Node, Group: g.nameIn(v.record), Data: in.Data, Aside: v.record.Maintenance.On, Sealed: v.record.Sealed()}
	s.KnowsCopies, s.Heartbeat = v.record.KnowsCopies(), v.record.NewestHeartbeat(g.nameIn(v.record))
	if in.Holder == v.o.Boot {
		s.Epoch = in.Epoch
	}
	s.Holds = in.Holder.Node == in.Data.Writer && in.Data.Epoch == in.Epoch && in.Suspect.IsZero()
	s.HandedOver = in.Evidence == arbiter.Released && (in.MovedTo == v.o.Node || standbyOf(v.record, in.Previous) != "")
	s.Taken = !in.Holder.IsZero() && in.Holder.Node != v.o.Node
	for _, p := range g.o.Database.Peers {
		n := v.record.Nodes[p.Node]
		told, _ := n.Server(g.nameIn(v.record))
		s.Members = append(s.Members, database.Member{
			Peer: p, Life: told.Life, Alive: !n.Fenced && v.now < v.silentAt(p.Node), Told: told, Fresh: v.reports(p.Node),
			Unfit: v.takesNothing(g, p.Node),
		})
	}
	return s
}

// reports says whether a node's last beat is fresh enough to prove something. The beat in the first
// record that this process saw may be of any age.
func (v *view) reports(node string) bool {
	p := v.pulses[node]
	return p.At > p.Began && !p.Node.Fenced && !p.Node.ServersStale && v.now-p.At <= proof.Fresh
}

// proofOf is what this node knows for a verdict on a group's servers.
func (v *view) proofOf(g *group) proof.Known {
	return proof.Known{
		Record: v.record, Group: g.nameIn(v.record), Fresh: v.reports,
		Alive:    func(node string) bool { return v.now < v.silentAt(node) },
		Obstacle: func(node string) string { return v.takesNothing(g, node) },
	}
}

// hasDatabase reports whether the file or the ledger knows a database behind the group.
func (g *group) hasDatabase(r arbiter.Record) bool {
	if g.o.Database != nil || g.o.NamesDatabase {
		return true
	}
	data := r.Groups[g.nameIn(r)].Data
	return data.Known() && !data.IsDetached()
}

// caseOf is what this node knows to explain how a group's database stands.
func (v *view) caseOf(g *group) proof.Case {
	return proof.Case{
		Known: v.proofOf(g), Name: g.o.Name, Members: g.members, Unread: v.unread(v.record.Groups[g.nameIn(v.record)].Data),
		Heard: func(node string) bool { return v.pulses[node].At > v.pulses[node].Began },
	}
}

// dataDown says why the group's database takes no writes. It is zero with proof that it does, and
// without a database. Two codes need no human: [problem.DatabaseSettling] passes, and
// [problem.DatabaseUnreported] means that this node can't tell yet.
func (v *view) dataDown(g *group) problem.Problem {
	if !g.hasDatabase(v.record) {
		return problem.Problem{}
	}
	return g.data.Down(v.now, v.caseOf(g))
}

// dataSuccessor names the partner that is proved to have every acknowledged write. Why is zero only
// if that one can take over, or there is no database. [problem.DatabaseSettling] passes.
func (v *view) dataSuccessor(g *group) (node string, why problem.Problem) {
	if !g.hasDatabase(v.record) {
		return "", problem.Problem{}
	}
	return g.data.Successor(v.now, v.caseOf(g))
}

// takesNothing says why a node would not take a group, whatever its data, or "".
func (v *view) takesNothing(g *group, node string) string {
	switch unfit := v.record.Nodes[node].WhyUnfit(g.o.Name); {
	case v.record.Sealed():
		return "the ledger is sealed, so no node takes over"
	case standbyOf(v.record, node) != "":
		return standbyOf(v.record, node)
	case unfit != "":
		return node + ": " + unfit
	case v.record.Nodes[node].Barred:
		return fmt.Sprintf("%s was fenced, and takes nothing until: solevip fence unfence %[1]s", node)
	}
	return ""
}

// noFailover says why no node could take a group from its silent writer, or "".
func (v *view) noFailover(writer string) string {
	left := slices.DeleteFunc(slices.Clone(v.health.Voters), func(voter string) bool { return voter == writer || v.now >= v.silentAt(voter) })
	switch {
	case v.record.Maintenance.On:
		return "maintenance is on"
	case len(v.health.Voters) > 0 && 2*len(left) <= len(v.health.Voters):
		return fmt.Sprintf("without %s there would be no quorum", writer)
	}
	return ""
}

// keeperFor is the one that opens and closes the database behind a group. That of a group which is only given back is another
// group's by now.
func (r *roster) keeperFor(g *group) *database.Keeper {
	if g.o.Database == nil {
		return nil
	}
	for _, o := range r.groups {
		if o.keeper != nil && o.o.Database == g.o.Database {
			return o.keeper
		}
	}
	return nil
}

// dataFault is why this node must not have the group because of its database, or "".
func (g *group) dataFault() string {
	if g.keeper == nil {
		return ""
	}
	return g.keeper.Fault()
}

// databaseStatus is nil for a group without one.
func (v *view) databaseStatus(g *group) *api.Database {
	in := v.record.Groups[g.nameIn(v.record)]
	if !g.hasDatabase(v.record) {
		return nil
	}
	s := &api.Database{
		Writer: in.Data.Writer, Since: wallTime(in.Data.At), Partner: in.Data.Partner, Entrusted: in.Data.Entrusted, Fork: in.Data.Fork(v.o.Node),
		DetachedBy: in.Data.DetachedBy, Restored: in.Data.Known() && in.Data.Writer == "",
		Unopened: in.Data.Writer != "" && in.Data.Epoch == 0, Unread: v.unread(in.Data),
	}
	if in.Writes() && in.Data.Partner != "" && v.now < v.silentAt(in.Data.Writer) {
		s.NoFailover = v.noFailover(in.Data.Writer)
	}
	s.NoWrites = v.dataDown(g)
	s.Named = s.Unopened || s.Partner == "" && in.Data.GivenUp > 0 && in.Data.Epoch == in.Data.GivenUp+1
	for _, name := range slices.Sorted(maps.Keys(g.o.Priority)) {
		s.Nodes = append(s.Nodes, v.databaseNode(g, name))
	}
	if g.keeper == nil {
		return s
	}
	r := g.keeper.Report()
	s.Server = &api.DatabaseServer{
		Up: r.Up, Writable: r.Writable, Version: r.Version, Position: r.Position, Waiting: r.Waiting, AnswersHeld: r.AnswersHeld,
		OldestWaitMS: r.OldestWait.Milliseconds(), LagMS: -1, Doing: r.Doing, Failed: r.Failed, Stopped: r.Stop.Ordered,
		NotSetUp: r.NotSetUp || !in.Data.Known() && !s.Unread, Undecided: r.Undecided,
	}
	s.Server.Copying = copyingStatus(r.Copying)
	if r.Lag >= 0 {
		s.Server.LagMS = r.Lag.Milliseconds()
	}
	if in.Data.IsDetached() { // nothing is promised, so nothing is wrong
		return s
	}
	if drift := g.o.Database.Drift; drift != nil {
		r.Problems = slices.Concat(r.Problems, drift())
	}
	for _, p := range r.Problems {
		s.Server.Problems = append(s.Server.Problems, api.DatabaseProblem{Code: cmp.Or(p.Code, problem.Other), Text: p.Text, Remedy: p.Remedy, Command: p.Command, Breaks: p.Breaks, Kept: p.Kept})
	}
	if r.Extra != nil {
		s.Server.Extra = describeExtra(r.Extra, v.o.Node, g.o.Name)
	}
	s.Warnings = problem.Texts(v.databaseWarnings(g, r))
	return s
}

// databaseNode is a member's server. The last report of a node that is off or silent is not shown as
// current; only the heartbeats that it had stay, for an operator who must choose a copy.
func (v *view) databaseNode(g *group, name string) api.DatabaseNode {
	c := v.caseOf(g)
	data, side, verdict := v.record.Groups[c.Group].Data, c.Side(name), c.Verdict(name)
	told, _ := v.record.Nodes[name].Server(c.Group)
	n := api.DatabaseNode{
		Node: name, Up: side.Answers(told), Detached: data.IsOrdinary(name),
		MayTakeOver: verdict.Level == proof.Proved, Complete: verdict.Whole(), Why: verdict.Why, Note: told.Note,
		Untrusted: name != data.Writer && !side.Trusted, Outdated: side.Lacks != "", Received: max(side.Received, side.Applied), Applied: side.Applied,
	}
	switch {
	case v.record.Nodes[name].Fenced:
		n.Off, n.Up, n.MayTakeOver, n.Note = true, false, false, ""
	case v.now >= v.silentAt(name):
		n.Unknown, n.Up, n.MayTakeOver, n.Note = true, false, false, ""
	case !c.Heard(name):
		n.Unknown, n.Up, n.Note = true, false, ""
	case side.FullDisk != "" && name != data.Writer && n.MayTakeOver:
		n.MayTakeOver, n.Why = false, proof.FullDisk(name, side.FullDisk).What
	}
	return n
}

// unread reports whether the ledger may know a database although this node's record has none. A
// record is empty after a start, and is up to date once it has this boot.
func (v *view) unread(data arbiter.Data) bool {
	return !data.Known() && v.record.Nodes[v.o.Node].Boot != v.o.Boot
}

// databaseWarnings say what could cost writes, or keeps this node's server away. They are
// published, so no text has a number that changes by itself. What does not name the group.
func (v *view) databaseWarnings(g *group, r database.Report) []problem.Problem {
	c, self := v.caseOf(g), v.o.Node
	in := v.record.Groups[c.Group]
	switch { // db init mends what is wrong with the server, or names it
	case in.Data.IsDetached() || c.Unread:
		return nil
	case !in.Data.Known():
		return []problem.Problem{c.Unnamed()}
	case r.NotSetUp && !r.Stop.Ordered && in.Data.Writer != self:
		return []problem.Problem{c.NeedsCopy(self, self+" has no copy of the data yet")}
	}
	var out []problem.Problem
	side := c.Side(self)
	if side.Lacks != "" {
		out = append(out, c.Outdated(side))
	}
	if in.Data.Writer != self && side.Life != "" && !side.Trusted && in.Writes() {
		out = append(out, c.NeedsCopy(self, proof.Untrusted(self)))
	}
	if in.Holder == v.o.Boot && in.Writes() {
		out = append(out, v.partnerWarnings(g, c)...)
	}
	if r.Stop.Ordered {
		return append(out, proof.Stopped(self, r.Stop.Undo))
	}
	if r.Extra != nil {
		out = append(out, c.HasExtra(self))
	}
	for _, p := range r.Problems {
		if p.Breaks || p.Warns {
			out = append(out, c.Advised(serverProblem(self, p)))
		}
	}
	return out
}

// partnerWarnings are the writer's, once it has had no proved partner for a while.
func (v *view) partnerWarnings(g *group, c proof.Case) []problem.Problem {
	if v.now >= g.alone+proof.PairingTime {
		return []problem.Problem{{
			Code: problem.NoPartner, Node: v.o.Node, Remedy: "to see why", Command: problem.Solevip("db", "status", g.o.Name),
			What: fmt.Sprintf("only %s has all writes: if it fails, the addresses stay down until it is back", v.o.Node),
		}}
	}
	// Without writes there is no proof, and that has a cause of its own.
	if v.record.Groups[c.Group].Data.Partner == "" || !g.data.LongUnproved(v.now) || !g.data.Down(v.now, c).IsZero() {
		return nil
	}
	partner, why := g.data.Successor(v.now, c)
	switch {
	case partner != "": // it was proved just now
		return nil
	case why.Code == problem.Behind:
		why.What = why.Node + "'s server stays too far behind to take over"
	}
	return []problem.Problem{why}
}

// serverProblem is a problem of a node's server, as all nodes show it.
func serverProblem(node string, p database.Problem) problem.Problem {
	out := problem.Problem{Code: cmp.Or(p.Code, problem.Other), Node: node, What: node + ": " + p.Text, Remedy: p.Remedy, Command: p.Command}
	if p.Command != "" {
		out.RunOn = node
	}
	return out
}

// tellServers is what the other nodes are told of this node's database servers, by the names of the ledger: their files may have others.
func (v *view) tellServers() string {
	out := map[string]arbiter.Served{}
	for _, g := range v.groups {
		if g.keeper != nil {
			name := g.nameIn(v.record)
			out[name] = g.served(v.unreachable(g, v.record.Groups[name].Data.Writer).String())
			if data := v.record.Groups[name].Data; data.IsOrdinary(v.o.Node) && !data.IsDetached() && out[name].Life != "" {
				s := out[name]
				s.Life, s.Note = "", problem.NoteDetached
				out[name] = s
			}
		}
	}
	return arbiter.Servers(out)
}

// served is the life of a group's server, with what others should know of it. One that can be nobody's partner tells none, so that
// the next one has its turn.
func (g *group) served(obstacle string) arbiter.Served {
	r, s := g.keeper.Report(), g.keeper.Served(obstacle)
	switch {
	case r.Extra != nil:
		s.Life, s.Note = "", problem.NoteExtra
	case r.Stop.Ordered:
		s.Note = r.Stop.String()
	case r.Failed != "":
		s.Note = r.Failed
	}
	return s
}

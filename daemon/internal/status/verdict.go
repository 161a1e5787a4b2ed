package status

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/confdiff"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// nodeGroup is a group on one node.
type nodeGroup struct{ node, group string }

// judge gathers the facts for each group's verdict. It gathers the facts about nodes only once.
type judge struct {
	snap        *snapshot.Snapshot
	cl          *snapshot.Cluster
	cluster     verdict.Cluster
	unreachable map[nodeGroup]api.Problem   // why clients can't reach the group
	lacks       map[nodeGroup]api.Problem   // an address that the node's configuration lacks
	unready     map[nodeGroup]api.Problem   // why a takeover would fail; without a group, for all groups
	unanswered  map[nodeGroup]api.Problem   // another member's failed probe of the node
	conflicts   map[nodeGroup]api.Problem   // an address that another host has
	noWatchdog  map[string]bool             // the node reports that its watchdog would prove nothing
	files       map[string]confdiff.Summary // of the nodes with another configuration
	members     []verdict.Member            // a buffer that each verdict reuses
}

func newJudge(snap *snapshot.Snapshot, quorum bool) *judge {
	cl := snap.Cluster
	j := &judge{
		snap: snap, cl: cl, unreachable: map[nodeGroup]api.Problem{}, lacks: map[nodeGroup]api.Problem{},
		conflicts: map[nodeGroup]api.Problem{}, unready: map[nodeGroup]api.Problem{}, files: map[string]confdiff.Summary{},
		unanswered: map[nodeGroup]api.Problem{}, noWatchdog: map[string]bool{},
	}
	j.cluster = verdict.Cluster{
		Self: cl.Self, Quorum: quorum, Joined: cl.Record.Nodes[cl.Self].Boot == cl.Boot, Voters: cl.Health.Voters, Nodes: map[string]verdict.Node{},
		Maintenance: maintenanceProblem(snap),
	}
	if why := ledgerHalted(cl); len(why) > 0 {
		j.cluster.Halted = why[0]
	}
	for _, n := range cl.Nodes {
		j.addNode(n)
		if text := cl.Record.Nodes[n.Name].Shared; text != cl.Record.Nodes[cl.Self].Shared {
			j.files[n.Name] = confdiff.Decode(text)
		}
	}
	return j
}

// addNode takes another node's facts from the ledger. This node's own come from the snapshot, which
// is fresher.
func (j *judge) addNode(n snapshot.Node) {
	in := j.cl.Record.Nodes[n.Name]
	out := verdict.Node{
		Presence: j.cl.Presence(n.Name), Barred: in.Barred, OutOfService: in.OutOfService, Watchdog: n.Watchdog,
	}
	out.Failsafe = holdsByPromises(j.snap, n.Name)
	f := findingsOf(j.snap, n.Name)
	if f != nil {
		j.cluster.Expired = cmp.Or(j.cluster.Expired, expiredCertificate(f.Problems))
		j.noWatchdog[n.Name] = slices.ContainsFunc(f.Problems, func(p api.Problem) bool {
			return p.Code == problem.WatchdogBroken || p.Code == problem.WatchdogSoft
		})
	}
	switch {
	case out.Presence == verdict.IsFenced:
		out.FencedFor, out.PoweredOn = fencedFor(j.cl, in.Boot), poweredOn(j.cl, n.Name)
		out.PowerOwed = powerOwed(j.cl, n.Name)
	case n.Name == j.cl.Self:
		out.CanFence, out.NoQuorumWithout, out.Ineligible = canFence(j.cl), NoQuorumWithout(j.cl), map[string]string{}
		out.Locks = locks(lockedNodes(j.snap))
		j.noteProblems(n.Name, slices.Concat(j.snap.Own, outOfReach(j.snap), groupProblems(j.snap, lackedAddresses, conflictProblems)))
		out.Managers, out.NoVote = map[string]string{}, fullDisk(n.Name, j.cl.Health.Problems)
		for _, g := range j.snap.Groups {
			if !g.Ineligible.IsZero() {
				out.Ineligible[g.Name], out.Managers[g.Name] = arbiter.Brief(g.Ineligible.What), fitness.Manager(g.Ineligible, g.Checks)
			}
		}
	case f != nil:
		out.CanFence, out.NoQuorumWithout, out.NoVote = f.CanFence, f.NoQuorumWithout, fullDisk(n.Name, f.Problems)
		out.Locks = locks(f.Problems)
		j.noteProblems(n.Name, f.Problems)
		fallthrough
	default:
		out.Ineligible, out.Managers = in.AllIneligible(), in.Managers()
	}
	j.cluster.Nodes[n.Name] = out
}

// noteProblems keeps those of a node's problems that bear on a verdict.
func (j *judge) noteProblems(node string, all []api.Problem) {
	for _, p := range all {
		if p.ReportedBy = ""; p.LacksListener() {
			j.unreachable[nodeGroup{node, p.Group}] = p
		}
		switch p.Code {
		case problem.DatabaseUnanswered:
			j.unanswered[nodeGroup{p.Node, p.Group}] = p
		case problem.GatewayStale:
			j.unreachable[nodeGroup{node, p.Group}] = p
		case problem.NoRouteToClients:
			j.unreachable[nodeGroup{node, p.Group}], j.lacks[nodeGroup{node, p.Group}] = p, p
		case problem.OtherFile:
			j.lacks[nodeGroup{node, p.Group}] = p
		case problem.AddressContested:
			j.conflicts[nodeGroup{node, p.Group}] = p
		default:
			if at := (nodeGroup{node, p.Group}); p.BarsTakeoverBy(node) {
				j.unready[at] = worse(j.unready[at], p)
			}
		}
	}
}

// expiredCertificate finds an expired certificate that a node needs for the ledger or its peers.
func expiredCertificate(all []api.Problem) api.Problem {
	for _, p := range all {
		if p.ReportedBy = ""; p.Code == problem.CertificateInvalid && p.Device != "metrics.tls" {
			return p
		}
	}
	return api.Problem{}
}

// worse prefers the problem that refuses a switchover, and otherwise the first one that is not zero.
func worse(first, second api.Problem) api.Problem {
	if second.Code.Row().RefusesSwitchover && !first.Code.Row().RefusesSwitchover {
		return second
	}
	return cmp.Or(first, second)
}

// locks finds the problems of [lockedNodes], by node.
func locks(all []api.Problem) map[string]api.Problem {
	out := map[string]api.Problem{}
	for _, p := range all {
		if p.ReportedBy = ""; p.Code == problem.FenceLocked {
			out[p.Node] = p
		}
	}
	return out
}

// fullDisk finds the problem of a voter whose disk has no room left. Only then does it name the
// ledger's directory as its device.
func fullDisk(node string, all []api.Problem) api.Problem {
	for _, p := range all {
		if p.ReportedBy = ""; p.Code == problem.StateDiskFull && p.Node == node && p.Device != "" {
			return p
		}
	}
	return api.Problem{}
}

// fencedFor is the reason of the fence that proved a boot off, or "".
func fencedFor(cl *snapshot.Cluster, b arbiter.Boot) string {
	for _, f := range slices.Backward(cl.Record.Fences) {
		if f.Target == b && f.State == arbiter.FenceOff {
			return Fence(f).Reason
		}
	}
	return ""
}

// canFence is this node's last check of each other member's fence devices.
func canFence(cl *snapshot.Cluster) map[string]bool {
	out := map[string]bool{}
	for node, p := range cl.Paths {
		out[node] = p.Fault == nil
	}
	return out
}

// NoQuorumWithout names the nodes whose loss would leave this node without a quorum.
func NoQuorumWithout(cl *snapshot.Cluster) (out []string) {
	for _, n := range cl.Nodes {
		if n.Name != cl.Self && !arbiter.QuorumWithout(cl.Health.Seats, n.Name) {
			out = append(out, n.Name)
		}
	}
	return out
}

// forecast judges a group. s is its status, complete but for the verdict.
func (j *judge) forecast(g *snapshot.Group, s *api.Group) (api.Verdict, []verdict.Forecast) {
	in := j.cl.Record.Groups[g.LedgerName]
	facts := verdict.Group{
		Name: g.Name, VRRP: g.Config.Protection == arbiter.ProtectVRRP, Holder: s.Holder, Suspect: s.Suspect, Next: s.Next, Held: s.Held,
		Deaf:    !slices.ContainsFunc(g.Routers, func(r snapshot.Router) bool { return !r.Deaf && r.LinkErr == nil }),
		Fence:   g.Config.Protection == arbiter.ProtectFence || in.Protection == arbiter.ProtectFence,
		Watched: j.isWatched(g, s.Holder, true),
		Broken:  dataCause(dataDown(j.cl, g)),
		Readers: g.Config.Reads != "", Endpoint: g.Config.Endpoint(),
		Members: slices.Grow(j.members[:0], len(g.Config.Members)),
	}
	if g.HasDatabase {
		holder := DatabaseCase(j.cl, g).Side(s.Holder)
		facts.Overdue = holder.Reports && !holder.Fresh
		facts.Database = true
		facts.Fence = facts.Fence && (in.Protection != arbiter.ProtectLease || !s.Held)
	}
	if of := j.snap.Group(g.Config.Reads); of != nil && s.Held {
		facts.Broken = dataCause(DatabaseCase(j.cl, of).Unreadable(s.Holder))
	}
	if p, is := j.unreachable[nodeGroup{s.Holder, g.Name}]; is && s.Held && facts.Broken.IsZero() {
		facts.Broken = verdict.OutOfReach(p)
	}
	facts.Unanswered = j.unanswered[nodeGroup{s.Holder, g.Name}]
	if s.Suspect != "" {
		facts.Blocked, facts.FormerBoot = Blocked(j.cl, in), j.cl.Record.Nodes[s.Suspect].Boot != in.Suspect
		facts.AwaitsSuccessor = j.cl.Record.AwaitsSuccessor(in)
		if f, open := j.cl.Record.OpenFence(s.Suspect); open && j.cl.Presence(f.By.Node) == verdict.IsAlive {
			facts.Fencer = f.By.Node
		}
	}
	for _, name := range g.Config.Members {
		m := verdict.Member{Name: name, Failure: j.snap.Failures[name][g.Name].First(), OtherFile: j.files[name].Withholds(g.Name, name)}
		ineligible := j.cluster.Nodes[name].Ineligible[g.Name]
		m.Resting = m.Failure.Step == problem.StepStart && ineligible == arbiter.Brief(m.Failure.Detail)
		m.Contest, m.NoSuccessor = j.conflicts[nodeGroup{name, g.Name}], noSuccessor(j.cl, in, name)
		m.Unready = worse(j.unready[nodeGroup{name, g.Name}], j.unready[nodeGroup{name, ""}])
		m.Watched = j.isWatched(g, name, name == s.Holder)
		addChecks(j.cl, &m, g, s.Holder)
		j.addData(&m, g, s)
		j.addHandoverData(&m, g)
		if m.Passive = j.cl.Passive(g, name); m.Passive {
			m.HandoverData, m.Synchronous = verdict.AlwaysAsynchronous(cmp.Or(g.Config.Reads, g.Name), name), false
		}
		if p, is := j.lacks[nodeGroup{name, g.Name}]; is {
			m.Doubt = verdict.Cause{Problem: p}
		}
		facts.Members = append(facts.Members, m)
	}
	addServices(j.snap, g, &facts)
	j.members = facts.Members
	return j.cluster.Forecast(&facts)
}

// isWatched is [verdict.Group.Watched] for a member that holds a group, or might. A watchdog is armed
// only while its node holds a group, so an idle one counts unless the node reports a fault.
func (j *judge) isWatched(g *snapshot.Group, node string, holds bool) bool {
	accept, watchdog := j.cl.Record.Groups[g.LedgerName].Accept, j.cl.Record.Nodes[node].Watchdog
	switch {
	case g.HasDatabase && accept.Takes(arbiter.StandbyDetached):
		// This node's file doesn't bind the standby, which reports it if its own file needs a fence that would fail.
		return true
	case !accept.Takes(arbiter.WatchdogAssumed) || !g.Config.Accept.Takes(arbiter.WatchdogAssumed):
		return false
	case holds || watchdog.Armed():
		return watchdog.Proves()
	}
	return j.cluster.Nodes[node].Watchdog && !j.noWatchdog[node]
}

// addData adds why a member's data keep it from taking over.
func (j *judge) addData(m *verdict.Member, g *snapshot.Group, s *api.Group) {
	if of := j.snap.Group(g.Config.Reads); of != nil {
		j.addReadData(m, g, of, s.Held)
		return
	}
	if !g.HasDatabase || s.Held && m.Name == s.Holder {
		return
	}
	name := g.LedgerName
	standby := j.cl.Record.Groups[name].Data.Standby
	reported, _ := j.cl.Record.Nodes[m.Name].Server(name)
	refusal := j.cl.Record.MayWrite(name, m.Name, reported.RunID)
	if refusal != nil {
		m.Data = verdict.MayNotOpen(g.Name, m.Name, refusal)
	}
	own := DatabaseCase(j.cl, g)
	own.Members = []string{m.Name} // without a synchronous standby, each replica has its own reason
	switch successor, why := g.Proof.Successor(j.cl.Now, own); {
	case standby != "" && m.Name != standby && m.Name != j.cl.Record.Groups[name].Data.Primary:
		m.Asynchronous, m.NoSpare = true, noSpare(j.cl, g, m.Name)
	case !s.Held:
	case m.Name == successor:
		m.Doubt = dataCause(why)
	case successor == "":
		m.Data = dataCause(why)
	}
}

// noSpare is [verdict.Member.NoSpare].
func noSpare(cl *snapshot.Cluster, g *snapshot.Group, node string) verdict.Cause {
	known := fitness.Proof(cl, g)
	pair := proof.Pair{Primary: known.Side(cl.Record.Groups[g.LedgerName].Data.Primary), Standby: known.Side(node)}
	pair.Standby.Obstacle = "" // the verdict checks the fence path itself, to whichever holder it is asked about
	why := cmp.Or(proof.WhyNoSpare(pair), pair.Standby.WhyNoTakeover())
	if why == "" {
		return verdict.Cause{}
	}
	p := api.Problem{Code: problem.NoStandby, Group: g.Name, Node: node, What: why}
	return verdict.Cause{Problem: p.WithServerStates(g.Name)}
}

// addReadData is addData for the readers' addresses of a database. The primary gets them when no
// replica is left.
func (j *judge) addReadData(m *verdict.Member, g, of *snapshot.Group, held bool) {
	m.FitOnceAlone = held && m.Name == j.cl.Record.Groups[of.LedgerName].Data.Primary
	if m.FitOnceAlone || j.cluster.Nodes[m.Name].Ineligible[g.Name] == "" {
		m.Doubt = dataCause(DatabaseCase(j.cl, of).Unreadable(m.Name))
		return
	}
	_, why := dataSuccessor(j.cl, of)
	m.Data = dataCause(why)
	if down := dataCause(dataDown(j.cl, of)); m.Data.Passing && !down.IsZero() && !down.Passing { // nobody pairs while nobody writes
		m.Data = down
	}
}

// dataCause is a database's problem as the cause of a verdict.
func dataCause(p problem.Problem) verdict.Cause {
	return verdict.Cause{Problem: p, Passing: p.Code == problem.DatabaseSettling || p.Code == problem.DatabaseUnreported}
}

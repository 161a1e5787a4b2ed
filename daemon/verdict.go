package daemon

import (
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/confdiff"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/verdict"
)

// judge gives verdicts on groups. It gathers once what they have in common.
type judge struct {
	*view
	cluster   verdict.Cluster
	astray    map[[2]string]api.Problem   // why clients can't reach a group, by node and group
	lacks     map[[2]string]api.Problem   // which address a member's file lacks, by the same keys
	strangers map[[2]string]api.Problem   // which address another machine has, by the same keys
	files     map[string]confdiff.Summary // of the nodes that were started with another one
}

func (d *Daemon) judge(v *view, quorum bool) *judge {
	j := &judge{view: v, astray: map[[2]string]api.Problem{}, lacks: map[[2]string]api.Problem{}, strangers: map[[2]string]api.Problem{}, files: map[string]confdiff.Summary{}}
	j.cluster = verdict.Cluster{
		Self: v.o.Node, Quorum: quorum, Joined: v.record.Nodes[v.o.Node].Boot == v.o.Boot, Voters: v.health.Voters, Nodes: map[string]verdict.Node{},
		Maintenance: d.maintenance.problem(v.now),
	}
	if why := v.moving(); len(why) > 0 {
		j.cluster.Halted = why[0]
	}
	for _, n := range v.o.Nodes {
		j.addNode(n)
		if text := v.record.Nodes[n.Name].Shared; text != v.record.Nodes[v.o.Node].Shared {
			j.files[n.Name] = confdiff.Decode(text)
		}
	}
	return j
}

// addNode takes another node's facts from the ledger, and this node's own from itself: they are fresher.
func (j *judge) addNode(n Node) {
	in := j.record.Nodes[n.Name]
	out := verdict.Node{Presence: j.presence(n.Name), Barred: in.Barred, Standby: in.Standby, Watchdog: n.Watchdog}
	switch f := j.findingsOf(n.Name); {
	case out.Presence == verdict.IsFenced:
		out.FencedFor = j.fencedFor(in.Boot)
	case n.Name == j.o.Node:
		out.CanFence, out.NoQuorumWithout, out.Unfit = j.canFence(), j.noQuorumWithout(), map[string]string{}
		j.noteProblems(n.Name, slices.Concat(j.outOfReach(), j.groupProblems(j.lackedAddresses, j.contests)))
		for _, g := range j.groups {
			if g.unfit != "" {
				out.Unfit[g.o.Name] = arbiter.Brief(g.unfit)
			}
		}
	case f != nil:
		out.CanFence, out.NoQuorumWithout = f.CanFence, f.NoQuorumWithout
		j.noteProblems(n.Name, f.Problems)
		fallthrough
	default:
		out.Unfit = in.AllUnfit()
	}
	j.cluster.Nodes[n.Name] = out
}

// noteProblems keeps those of a node's problems that bear on a verdict.
func (j *judge) noteProblems(node string, all []api.Problem) {
	for _, p := range all {
		switch p.ReportedBy = ""; p.Code {
		case problem.NoRouteToClients, problem.GatewayStale:
			j.astray[[2]string{node, p.Group}] = p
		case problem.OtherFile:
			j.lacks[[2]string{node, p.Group}] = p
		case problem.AddressContested:
			j.strangers[[2]string{node, p.Group}] = p
		}
	}
}

// presence is what a node's beats prove. The beat in the first record that a process sees may be of any age.
func (v *view) presence(node string) verdict.Presence {
	switch p, known := v.pulses[node]; {
	case p.Node.Fenced:
		return verdict.IsFenced
	case node == v.o.Node:
		return verdict.IsAlive
	case !known || v.now >= v.silentAt(node):
		return verdict.IsSilent
	case p.At == p.Began:
		return verdict.IsAwaited
	}
	return verdict.IsAlive
}

// fencedFor is the reason of the fence that proved a boot off, or "".
func (v *view) fencedFor(b arbiter.Boot) string {
	for _, f := range slices.Backward(v.record.Fences) {
		if f.Target == b && f.State == arbiter.FenceOff {
			return fenceStatus(f).Reason
		}
	}
	return ""
}

// canFence is this node's last check of each other member's fence devices.
func (v *view) canFence() map[string]bool {
	out := map[string]bool{}
	for node, p := range v.paths {
		out[node] = p.fault == nil
	}
	return out
}

// noQuorumWithout names the members whose loss would leave this node without a quorum.
func (v *view) noQuorumWithout() (out []string) {
	for _, n := range v.o.Nodes {
		if !v.o.Arbiter && !n.Arbiter && n.Name != v.o.Node && !arbiter.QuorumWithout(v.health.Seats, n.Name) {
			out = append(out, n.Name)
		}
	}
	return out
}

// verdict is that on a group, of which s has all the rest.
func (j *judge) verdict(g *group, s *api.Group) api.Verdict {
	in := j.record.Groups[g.nameIn(j.record)]
	facts := verdict.Group{
		Name: g.o.Name, VRRP: g.o.Protection == arbiter.ProtectVRRP, Holder: s.Holder, Suspect: s.Suspect, Next: s.Next, Held: s.Held,
		Deaf:    !slices.ContainsFunc(g.routers, func(r *router) bool { return !r.deaf && r.cut == nil }),
		Fence:   g.o.Protection == arbiter.ProtectFence || in.Protection == arbiter.ProtectFence,
		Watched: in.Accept.Takes(arbiter.WatchdogAssumed) && g.o.Accept.Takes(arbiter.WatchdogAssumed) && j.record.Nodes[s.Holder].Watchdog.Proves(),
		Broken:  dataCause(j.dataDown(g)),
	}
	if of := j.byName[g.o.Reads]; of != nil && s.Held {
		facts.Broken = dataCause(j.caseOf(of).Unreadable(s.Holder))
	}
	if p, is := j.astray[[2]string{s.Holder, g.o.Name}]; is && s.Held && facts.Broken.IsZero() {
		facts.Broken = verdict.OutOfReach(p)
	}
	if s.Suspect != "" {
		facts.Blocked, facts.FormerBoot = j.blocked(in), j.record.Nodes[s.Suspect].Boot != in.Suspect
		if f, open := j.record.OpenFence(s.Suspect); open && j.presence(f.By.Node) == verdict.IsAlive {
			facts.Fencer = f.By.Node
		}
	}
	for _, name := range g.members {
		m := verdict.Member{Name: name, Failure: j.failedStep(g.o.Name, name), OtherFile: j.files[name].Withholds(g.o.Name, name)}
		m.Contest = j.strangers[[2]string{name, g.o.Name}]
		j.addData(&m, g, s)
		if p, is := j.lacks[[2]string{name, g.o.Name}]; is {
			m.Doubt = verdict.Cause{Problem: p}
		}
		facts.Members = append(facts.Members, m)
	}
	return j.cluster.Of(&facts)
}

// addData notes what a database has against a member.
func (j *judge) addData(m *verdict.Member, g *group, s *api.Group) {
	if of := j.byName[g.o.Reads]; of != nil {
		j.addReadData(m, g, of, s.Held)
		return
	}
	if !g.hasDatabase(j.record) || s.Held && m.Name == s.Holder {
		return
	}
	name := g.nameIn(j.record)
	told, _ := j.record.Nodes[m.Name].Server(name)
	refusal := j.record.MayWrite(name, m.Name, told.Life)
	if refusal != nil {
		m.Data = verdict.MayNotOpen(g.o.Name, m.Name, refusal)
	}
	switch successor, why := j.dataSuccessor(g); {
	case !s.Held:
	case m.Name == successor:
		m.Doubt = dataCause(why)
	case successor == "":
		m.Data = dataCause(why)
	}
}

// addReadData is addData for the readers' addresses of a database. The writer gets them when its
// partner is gone.
func (j *judge) addReadData(m *verdict.Member, g, of *group, held bool) {
	m.FitOnceAlone = held && m.Name == j.record.Groups[of.nameIn(j.record)].Data.Writer
	if m.FitOnceAlone || j.cluster.Nodes[m.Name].Unfit[g.o.Name] == "" {
		m.Doubt = dataCause(j.caseOf(of).Unreadable(m.Name))
		return
	}
	_, why := j.dataSuccessor(of)
	m.Data = dataCause(why)
	if down := dataCause(j.dataDown(of)); m.Data.Passing && !down.IsZero() && !down.Passing { // nobody pairs while nobody writes
		m.Data = down
	}
}

// dataCause is a database's problem as the cause of a verdict.
func dataCause(p problem.Problem) verdict.Cause {
	return verdict.Cause{Problem: p, Passing: p.Code == problem.DatabaseSettling || p.Code == problem.DatabaseUnreported}
}

package outage

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/status/verdict"
)

// olderCandidates makes the forecast for a daemon of an earlier release, which publishes none, from
// the facts in its status.
func (p planner) olderCandidates(g api.Group) []api.Candidate {
	cluster := verdict.Cluster{Nodes: map[string]verdict.Node{}}
	if p.Sealed {
		cluster.Halted = problem.NewLedgerSealed()
	}
	facts := verdict.Group{Name: g.Name, VRRP: g.Protection == vrrp, Readers: g.Reads != ""}
	if cause := g.Verdict.Cause; cause.Code == problem.ServiceStray || cause.Code == problem.ServiceStuck {
		facts.Services.Blocked.Problem = cause
	}
	for _, name := range p.members(g) {
		n := p.machine(name)
		if name == p.Node && g.Role == "fault" {
			n.Unfit = map[string]string{g.Name: g.Reason}
		}
		cluster.Nodes[name] = verdict.Node{Failsafe: n.Failsafe, Barred: n.Barred, Standby: n.Standby, Unfit: n.Unfit}
		m := verdict.Member{Name: name, Synchronous: g.Database != nil && g.Database.Partner == name}
		m.HandoverData.What = p.olderData(g, name)
		facts.Members = append(facts.Members, m)
	}
	_, all := cluster.Forecast(&facts)
	return verdict.Candidates(all)
}

// olderData says why a member's data rule out a planned move, or "".
func (p planner) olderData(g api.Group, node string) string {
	d := g.Database
	if i := slices.IndexFunc(p.Groups, func(of api.Group) bool { return of.Name == g.Reads }); i >= 0 {
		d = p.Groups[i].Database
	}
	switch {
	case g.KeptFor != "" && g.KeptFor != node:
		return "the database is detached, so " + node + " can't take over"
	case d == nil || d.Writer == node:
		return ""
	case d.Partner != node:
		return node + " is not the synchronous standby"
	}
	for _, n := range d.Nodes {
		if n.Node == node && g.Reads == "" && !n.Complete && !n.MayTakeOver { // 0.2.0 reports only the second
			return "the database on " + node + " can't take over: " + cmp.Or(n.Why, "see solevip db status")
		}
	}
	return ""
}

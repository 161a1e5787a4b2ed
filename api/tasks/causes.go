package tasks

import (
	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// severity orders problems, the worst first.
type severity int

const (
	keepsDown severity = iota + 1
	hidesState
	barsFailover
	other
	passing
)

func severityOf(v api.Verdict) severity {
	switch {
	case v.Passing:
		return passing
	case v.State == api.StateDown:
		return keepsDown
	case v.State == api.StateNoFailover:
		return barsFailover
	}
	return hidesState
}

// subject is what a problem is about, whatever its words are.
type subject struct {
	code        api.Code
	group, node string
}

func subjectOf(p api.Problem) subject { return subject{p.Code, p.Group, p.Node} }

// cause is what the verdicts say of a problem.
type cause struct {
	groups   []string
	worst    severity
	ofGroups bool // it concerns only these groups, not the cluster
}

// causes finds the verdicts that have a problem as their cause.
type causes struct {
	byIdentity map[problem.Identity]*cause
	// byGroup is for the reports of nodes, which have other words than a verdict. Its keys have no node.
	byGroup map[subject]*cause
}

func causesOf(s api.Status) causes {
	all := causes{map[problem.Identity]*cause{}, map[subject]*cause{}}
	for _, g := range s.Groups {
		p := g.Verdict.Cause
		if p.IsZero() {
			continue
		}
		c := all.byIdentity[p.Identity()]
		if c == nil {
			c = &cause{worst: passing, ofGroups: true}
			all.byIdentity[p.Identity()] = c
		}
		c.groups, c.worst, c.ofGroups = append(c.groups, g.Name), min(c.worst, severityOf(g.Verdict)), c.ofGroups && p.Group != ""
		if p.Group != "" {
			all.byGroup[subject{code: p.Code, group: p.Group}] = c
		}
	}
	return all
}

// of is zero for a problem that no verdict names.
func (all causes) of(p api.Problem) cause {
	if c := all.byIdentity[p.Identity()]; c != nil {
		return *c
	}
	if c := all.byGroup[subject{code: p.Code, group: p.Group}]; c != nil {
		return *c
	}
	return cause{}
}

// shared reports whether a node's report about one group repeats a cause that several groups have.
// A failing check has the same words as its verdict, and may be another node's than the cause.
func (all causes) shared(p api.Problem) bool {
	c := all.byGroup[subject{code: p.Code, group: p.Group}]
	return c != nil && len(c.groups) > 1 && p.Code != problem.CheckFailing
}

// severity never calls a node's own report passing: the node would not have made it then.
func (all causes) severity(p api.Problem) severity {
	worst := all.of(p).worst
	if worst == 0 && p.Code == problem.NoQuorum { // the groups are held without the ledger
		return barsFailover
	}
	if worst == 0 || worst == passing && p.ReportedBy != "" {
		return other
	}
	return worst
}

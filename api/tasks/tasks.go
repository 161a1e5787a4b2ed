// Package tasks makes one list of what is wrong in a cluster: from the problems that the nodes found,
// the state of the nodes, and the verdicts. Each cause is in it once, and the worst comes first.
//
// It is pure, and it reads only an [api.Status]. It finds no problem and gives no verdict itself.
package tasks

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Complete returns the problems of the whole cluster, never nil. The status must have its verdicts,
// and as its problems those that the node found itself.
func Complete(s api.Status) []api.Problem {
	causes := causesOf(s)
	var l list
	// The first words for a cause are kept, and the node that found a problem knows most about it.
	reported := map[subject]bool{}
	for _, p := range slices.Concat(s.Problems, published(s)) {
		if !causes.shared(p) {
			reported[subjectOf(p)] = true
			l.add(p)
		}
	}
	for _, p := range slices.Concat(fencePaths(s), absent(s)) {
		l.add(p)
	}
	for _, g := range s.Groups {
		if p := g.Verdict.Cause; p.Remedy != "" && (p.Group == "" || !reported[subjectOf(p)]) {
			l.add(p)
		}
		for _, p := range cmp.Or(g.Database, &api.Database{}).ReplicaProblems {
			if p.What = problem.DatabaseSubject(g.Name) + ": " + p.What; !reported[subjectOf(p)] && subjectOf(p) != subjectOf(g.Verdict.Cause) {
				l.add(p)
			}
		}
	}
	explained := partnerless(s)
	all := slices.DeleteFunc(problem.WithoutSuperseded(l.problems()), func(p api.Problem) bool {
		return p.Code == problem.NoStandby && explained[p.Group]
	})
	slices.SortStableFunc(all, func(a, b api.Problem) int { return cmp.Compare(causes.severity(a), causes.severity(b)) })
	for _, g := range s.Groups { // after all advice that loses nothing
		if p := lastResort(g, all); !p.IsZero() {
			p.What = problem.DatabaseSubject(g.Name) + ": " + p.What
			all = append(all, p)
		}
	}
	return all
}

// partnerless has the groups whose verdict says why the database has no partner, or takes no writes.
func partnerless(s api.Status) map[string]bool {
	out := map[string]bool{}
	for _, g := range s.Groups {
		switch code := g.Verdict.Cause.Code; {
		case g.Verdict.Passing || code == problem.NoStandby:
		case code.OfDatabase() || code == problem.NodeSilent || code == problem.NodeFenced:
			out[g.Name] = true
		}
	}
	return out
}

// Task is a problem, with what the verdicts say of it.
type Task struct {
	api.Problem
	// Groups are those whose verdict has it as the cause.
	Groups []string
	// OnlyGroups says that it concerns those alone, and not the cluster.
	OnlyGroups bool
	// Passing says that it is expected to end by itself.
	Passing bool
}

// Of returns the problems of a complete status as tasks.
func Of(s api.Status) []Task {
	causes := causesOf(s)
	var out []Task
	for _, p := range s.Problems {
		c := causes.of(p)
		out = append(out, Task{Problem: p, Groups: c.groups, OnlyGroups: c.ofGroups, Passing: causes.severity(p) == passing})
	}
	return out
}

// For returns those problems of a complete status that concern one group, or the whole cluster.
func For(s api.Status, group string) []api.Problem {
	causes := causesOf(s)
	out := []api.Problem{}
	for _, p := range s.Problems {
		switch c := causes.of(p); {
		case p.Group == "" && c.ofGroups && slices.Contains(c.groups, group):
			i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == group })
			out = append(out, s.Groups[i].Verdict.Cause) // its command is for this group
		case p.Group == "" && !c.ofGroups, p.Group == group:
			out = append(out, p)
		}
	}
	return out
}

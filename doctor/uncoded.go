package doctor

import (
	"fmt"
	"maps"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// uncoded judges the status of a daemon that is too old to give codes and verdicts. Its texts are
// shown whole.
func uncoded(s api.Status, told []string) []Finding {
	out := slices.Concat(groups(s.Groups), contested(s.Groups), service(s), databases(s.Node, s.Groups))
	told = append(s.Dangers(), told...)
	for _, g := range s.Groups {
		for _, why := range g.NetworkProblems() {
			told = append(told, fmt.Sprintf("group %s: %s", g.Name, why))
		}
	}
	for _, w := range s.Warnings {
		if !slices.Contains(told, w) {
			out = append(out, fault(Warning, problem.Other, "daemon", w, ""))
		}
	}
	return out
}

// groups finds those that can't be taken over, by reason.
func groups(all []api.Group) []Finding {
	by := map[string][]string{}
	for _, g := range all {
		for _, why := range g.Unprotected {
			by[why] = append(by[why], g.Name)
		}
		if g.Blocked != "" {
			by[g.Blocked] = append(by[g.Blocked], g.Name)
		}
	}
	var out []Finding
	for _, why := range slices.Sorted(maps.Keys(by)) {
		out = append(out, fault(Problem, problem.Other, aboutGroups(by[why]), "can't be taken over: "+why, ""))
	}
	return out
}

// service finds the groups that serve no clients, or could not do so here.
func service(s api.Status) []Finding {
	var all byGroups
	for _, g := range s.Groups {
		add := func(level Level, text string) { all.add(g.Name, fault(level, problem.Other, "", text, "")) }
		for _, why := range slices.Concat(g.Unreachable, g.Rivals) {
			add(Problem, why)
		}
		if g.Database != nil {
			for _, why := range g.Database.Warnings {
				add(Warning, "database: "+why)
			}
		}
		// Only a node with a virtual router hears who holds a vrrp group.
		known := s.Quorum && g.Protection != "vrrp" || g.Protection == "vrrp" && len(g.Instances) > 0
		switch explained := g.Blocked != "" || len(g.NetworkProblems()) > 0; {
		case known && !g.Held && !explained:
			add(Problem, "is held by no node: "+g.Reason)
		case g.Role == "fault":
			add(Warning, "this node can't take over now: "+g.Reason)
		}
	}
	return all.findings()
}

package page

import (
	"fmt"
	"maps"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// reporters names the other nodes that have published a problem, by its sentence.
func reporters(s api.Status) map[string][]string {
	out := map[string][]string{}
	for _, n := range s.Nodes {
		if n.Findings == nil {
			continue
		}
		texts := problem.Texts(n.Findings.Problems)
		if texts == nil {
			texts = n.Findings.Warnings
		}
		for _, text := range texts {
			out[text] = append(out[text], n.Name)
		}
	}
	return out
}

// checkedBy names the other nodes whose last check of a node's fence devices had a result.
func checkedBy(s api.Status, node string, result bool) []string {
	var out []string
	for _, n := range s.Nodes {
		if n.Findings == nil {
			continue
		}
		if can, checked := n.Findings.CanFence[node]; checked && can == result {
			out = append(out, n.Name)
		}
	}
	return out
}

// ineligible says which groups each node can't take. It is no list of tasks: a node that is only
// starting is in it too.
func ineligible(s api.Status) []string {
	var out []string
	for _, n := range s.Nodes {
		groups := map[string][]string{} // by reason
		for _, g := range s.Groups {
			why := n.Ineligible[g.Name]
			if n.Name == s.Node && g.Role == "fault" && !g.IsLeaving() {
				why = g.Reason
			}
			cause := g.Verdict.Cause
			shown := cause.Node == n.Name && !g.Verdict.Passing && cause.Code == problem.NodeIneligible
			if why != "" && n.OutOfService == "" && n.Managers[g.Name] == "" && !shown && !g.CanTakeOver(n.Name) {
				groups[why] = append(groups[why], g.Name)
			}
		}
		for _, why := range slices.Sorted(maps.Keys(groups)) {
			out = append(out, fmt.Sprintf("%s can't take over %s: %s", n.Name, listed(groups[why]), why))
		}
	}
	return out
}

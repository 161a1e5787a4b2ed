package page

import (
	"fmt"
	"maps"
	"slices"

	"github.com/solevip/solevip/api"
)

// peerTasks are the problems that other nodes have published, and that this node doesn't have itself.
func peerTasks(s api.Status) []task {
	var out []task
	var warnings []string
	on := map[string][]string{} // the nodes, by warning
	for _, n := range s.Nodes {
		if n.Findings == nil {
			continue
		}
		for _, target := range s.Nodes {
			if can, checked := n.Findings.CanFence[target.Name]; checked && !can && needsFence(s) && len(blocked(s, target.Name)) == 0 {
				out = append(out, cannotFence(n.Name, target.Name))
			}
		}
		for _, text := range n.Findings.Warnings {
			if on[text] == nil && !slices.Contains(s.Warnings, text) {
				warnings = append(warnings, text)
			}
			on[text] = append(on[text], n.Name)
		}
		if more := n.Findings.MoreWarnings; more > 0 {
			out = append(out, task{fmt.Sprintf("%s has %d more %s. Run there:", n.Name, more, plural(more, "warning", "warnings")), "solevip status"})
		}
	}
	for _, text := range warnings {
		out = append(out, split(s, "on "+listed(on[text])+": "+text))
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

// unfit says which groups the other nodes can't take. That is no task: with some health checks it
// is the normal state of a backup.
func unfit(s api.Status) []string {
	var out []string
	for _, n := range s.Nodes {
		groups := map[string][]string{} // by reason
		for _, g := range s.Groups {
			if why := n.Unfit[g.Name]; why != "" && n.Standby == "" {
				groups[why] = append(groups[why], g.Name)
			}
		}
		for _, why := range slices.Sorted(maps.Keys(groups)) {
			out = append(out, fmt.Sprintf("%s can't take %s: %s", n.Name, listed(groups[why]), why))
		}
	}
	return out
}

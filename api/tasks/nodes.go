package tasks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/internal/problem"
)

// Running reports whether a node beats, so that what it has published is current.
func Running(n api.Machine) bool { return n.RenewalAgeMS >= 0 && !n.Silent && !n.Fenced && !n.Failsafe }

// published are the problems that other nodes found.
func published(s api.Status) []api.Problem {
	var out []api.Problem
	for _, n := range s.Nodes {
		f := n.Findings
		if f == nil || n.Name == s.Node || !Running(n) {
			continue
		}
		for _, p := range f.Problems {
			switch p.ReportedBy = n.Name; {
			case p.Code == problem.HeldWithoutLedger: // [absent] has it while it lasts
			case p.Code == problem.NotSetUp && hasPrimary(s, p.Group): // the report is older than db init
			default:
				out = append(out, p)
			}
		}
		if f.MoreWarnings > 0 {
			out = append(out, api.Problem{
				Code: problem.MoreProblems, Node: n.Name, What: fmt.Sprintf("%s has more problems than fit into the ledger (%d more)", n.Name, f.MoreWarnings),
				Remedy: "to see them all", Command: problem.Solevip("status"), RunOn: n.Name,
			})
		}
	}
	return out
}

func hasPrimary(s api.Status, group string) bool {
	return slices.ContainsFunc(s.Groups, func(g api.Group) bool { return g.Name == group && g.Database != nil && g.Database.Primary != "" })
}

// fencePaths are the problems of members whose last check of another's fence devices failed.
func fencePaths(s api.Status) []api.Problem {
	var out []api.Problem
	for _, target := range s.Nodes {
		if target.FencePathOK != nil && !*target.FencePathOK && mustFence(s, s.Node) {
			out = append(out, problem.NewCannotFence(s.Node, target.Name, whyBroken(target.FencePaths)))
		}
		for _, n := range s.Nodes {
			if n.Findings == nil || !Running(n) {
				continue
			}
			if can, checked := n.Findings.CanFence[target.Name]; checked && !can && mustFence(s, n.Name) {
				out = append(out, problem.NewCannotFence(n.Name, target.Name, ""))
			}
		}
	}
	return out
}

// mustFence reports whether a failover may need a fence by this node. A readers' group goes by its database.
func mustFence(s api.Status, node string) bool {
	return slices.ContainsFunc(s.Groups, func(g api.Group) bool {
		d := cmp.Or(g.Database, &api.Database{})
		passive := node != d.Primary && node != d.Standby && slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == node && n.Async })
		return g.Protection == "fence" && g.Reads == "" && !passive && (g.Members == nil || slices.Contains(g.Members, node))
	})
}

func whyBroken(paths []api.FencePath) string {
	var causes []string
	for _, p := range paths {
		if p.Error != "" {
			causes = append(causes, p.Cause())
		}
	}
	return strings.Join(causes, ", ")
}

// absent are the problems of the nodes that don't beat.
func absent(s api.Status) []api.Problem {
	if !s.Protected() || s.OtherLedger { // nobody beats, or this node can't see it
		return nil
	}
	var out []api.Problem
	for _, n := range s.Nodes {
		switch {
		case n.Failsafe:
			out = append(out, verdict.HeldWithoutLedger(n.Name))
		case n.Name == s.Node || Running(n):
		case n.PoweredOn:
			out = append(out, problem.NewNodePoweredOn(n.Name, fencedFor(s, n.Name)))
		case n.Fenced && n.PowerOwed:
			out = append(out, problem.NewNodeAwaitsPower(n.Name, fencedFor(s, n.Name)))
		case n.Fenced:
			out = append(out, problem.NewNodeFenced(n.Name, fencedFor(s, n.Name)))
		case !s.Quorum: // no beat is agreed, so every node seems silent
		case FencerOf(s, n.Name) == "" || len(BlockedBy(s, n.Name)) > 0:
			out = append(out, problem.NewNodeSilent(n.Name))
		}
	}
	return out
}

// fencedFor is the reason of the last fence that proved a node off; "" if none is known.
func fencedFor(s api.Status, node string) string {
	for _, f := range s.Fences {
		if f.Target == node && f.Evidence != "" {
			return f.Reason
		}
	}
	return ""
}

// FencerOf is the node that is fencing another one now, or "".
func FencerOf(s api.Status, node string) string {
	for _, f := range s.Fences {
		if f.State == "open" && f.Target == node {
			return f.By
		}
	}
	return ""
}

// BlockedBy names the groups that nobody may take, because the last fence of a node that does not
// beat has failed.
func BlockedBy(s api.Status, node string) []string {
	_, failed := s.LastFailed(node)
	if !failed || slices.ContainsFunc(s.Nodes, func(n api.Machine) bool { return n.Name == node && Running(n) }) {
		return nil
	}
	var out []string
	for _, g := range s.Groups {
		if g.Blocked != "" && g.Suspect == node {
			out = append(out, g.Name)
		}
	}
	return out
}

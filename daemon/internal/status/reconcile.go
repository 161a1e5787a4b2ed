package status

import (
	"slices"

	"github.com/solevip/solevip/api"
)

// reconcile makes sure that no ✓ stands above a problem that denies it. Every view is made from the
// result: the status, db status, the page and the metrics.
//
// A verdict follows from the beats in the ledger, and the newer side wins. What this node has found
// itself is newer than its last beat, so the ✓ goes. What the others have published, and what is only
// checked once a second, is older than their beats, so it goes. s must have its nodes and groups, and
// as its problems those that this node found itself.
func reconcile(s *api.Status) {
	ready := map[string]api.Verdict{}
	for i := range s.Groups {
		g := &s.Groups[i]
		if g.Verdict.State != api.StateReady || g.Database == nil {
			continue
		}
		denial := func(p api.Problem) bool { return p.Group == g.Name && denies(p, g.Verdict) }
		if at := slices.IndexFunc(s.Problems, denial); at >= 0 {
			withdrawVerdict(g, s.Problems[at])
			continue
		}
		ready[g.Name] = g.Verdict
		g.Database.ReplicaProblems = slices.DeleteFunc(g.Database.ReplicaProblems, func(p api.Problem) bool {
			return reliesOn(g.Verdict, p.Node)
		})
	}
	for _, n := range s.Nodes {
		dropFindings(n.Findings, func(p api.Problem) bool { return denies(p, ready[p.Group]) })
	}
}

// denies reports whether a problem of a verdict's group contradicts its ✓. One about the primary's lack
// of a standby may name a former standby, so the reporter counts too.
func denies(p api.Problem, v api.Verdict) bool {
	return p.DeniesFailover && (reliesOn(v, p.Node) || reliesOn(v, p.ReportedBy))
}

// reliesOn reports whether a verdict is a ✓ that depends on a node.
func reliesOn(v api.Verdict, node string) bool {
	return v.State == api.StateReady && (node == v.UpOn || node == v.Successor)
}

// withdrawVerdict replaces a group's ✓ until the next beat has carried a problem into the ledger.
func withdrawVerdict(g *api.Group, cause api.Problem) {
	cause.ReportedBy = ""
	g.Verdict = api.Verdict{State: api.StateNoFailover, UpOn: g.Verdict.UpOn, Cause: cause, Passing: true}
	for i := range g.Candidates {
		if c := &g.Candidates[i]; c.CanTakeOver {
			c.CanTakeOver, c.Obstacle = false, cause
		}
	}
	applyForecast(g)
}

// dropFindings removes outdated problems, with their sentences. f may be nil.
func dropFindings(f *api.Findings, outdated func(api.Problem) bool) {
	if f == nil {
		return
	}
	for i, p := range slices.Backward(f.Problems) {
		if outdated(p) {
			f.Problems, f.Warnings = slices.Delete(f.Problems, i, i+1), slices.Delete(f.Warnings, i, i+1)
		}
	}
}

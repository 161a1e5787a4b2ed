package tasks

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// lastResort names db accept-loss while a group is down, and the only server with all its writes is
// down too. It is zero otherwise, and if one of the earlier problems says so already.
func lastResort(g api.Group, earlier []api.Problem) api.Problem {
	d := g.Database
	named := func(p api.Problem) bool { return p.Code == problem.DatabasePrimaryGone && p.Group == g.Name }
	if d == nil || d.DetachedBy != "" || g.Verdict.State != api.StateDown || g.Verdict.Passing ||
		slices.ContainsFunc(earlier, named) {
		return api.Problem{}
	}
	if named(d.NoWrites) { // another cause, such as a fence that fails, came first
		return d.NoWrites
	}
	primaryDown, standbyComplete := false, false
	for _, n := range d.Nodes {
		down := n.State == api.DatabaseDown || n.State == api.DatabaseStarting || n.State == api.DatabaseNotResponding
		primaryDown = primaryDown || n.Node == d.Primary && down && !n.Outdated
		standbyComplete = standbyComplete || n.Node != d.Primary && n.Complete
	}
	if !primaryDown || standbyComplete || len(d.Nodes) < 2 {
		return api.Problem{}
	}
	return api.Problem{ // without a Command, because it gives up writes
		Code: problem.DatabasePrimaryGone, Group: g.Name, Node: d.Primary,
		What: fmt.Sprintf("only %s is known to have all committed writes, and its database server is down",
			d.Primary),
		Remedy: "repair that server; as a last resort, if it can't be started: " + problem.AcceptLoss(g.Name),
	}
}

package doctor

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// databases reports what the daemon found wrong with this node's database servers and their units.
func databases(node string, all []api.Group) (out []Finding) {
	for _, g := range all {
		if g.Database == nil || g.Database.Server == nil {
			continue
		}
		if s := g.Database.Server; s.NotSetUp && len(s.Problems) > 0 {
			out = append(out, fault(Warning, problem.NotSetUp, "database of "+g.Name, "this server is not set up yet",
				"solevip db init "+g.Name+" changes the settings below for you"))
		}
		for _, p := range g.Database.Server.Problems {
			level := Warning
			if p.Breaks || p.Code == problem.ServerNotFound {
				level = Problem
			}
			found := api.Problem{Code: cmp.Or(p.Code, problem.Other), Node: node, What: p.Text, Remedy: p.Remedy, Command: p.Command}
			if p.Command != "" {
				found.RunOn = node
			}
			out = append(out, Of(level, "database of "+g.Name, found))
		}
	}
	return out
}

// ofServer reports whether [databases] has a problem of this node already.
func ofServer(all []api.Group, p api.Problem) bool {
	i := slices.IndexFunc(all, func(g api.Group) bool { return g.Database != nil && g.Name == p.Group })
	return i >= 0 && all[i].Database.Server != nil &&
		slices.ContainsFunc(all[i].Database.Server.Problems, func(q api.DatabaseProblem) bool { return q.Code == p.Code })
}

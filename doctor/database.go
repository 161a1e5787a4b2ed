package doctor

import "github.com/solevip/solevip/api"

// databases reports what the daemon found wrong with this node's database servers and their units.
func databases(all []api.Group) (out []Finding) {
	for _, g := range all {
		if g.Database == nil || g.Database.Server == nil {
			continue
		}
		if s := g.Database.Server; s.NotSetUp && len(s.Problems) > 0 {
			out = append(out, Finding{Warning, "database of " + g.Name, "this server is not set up yet",
				"solevip db init " + g.Name + " changes the settings below for you"})
		}
		for _, p := range g.Database.Server.Problems {
			level := Warning
			if p.Breaks {
				level = Problem
			}
			out = append(out, Finding{level, "database of " + g.Name, p.Text, p.Advice()})
		}
	}
	return out
}

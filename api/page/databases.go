package page

import "github.com/solevip/solevip/api"

// database is the data behind a group: its mark is never better than the group's verdict.
type database struct {
	api.Group
	mark
}

func databases(s api.Status) []database {
	var out []database
	for _, g := range s.Groups {
		if g.Database == nil {
			continue
		}
		is := markOf(g.Verdict.State)
		if is == yes && !g.HasStandby() {
			is = todo
		}
		out = append(out, database{g, is})
	}
	return out
}

package page

import "github.com/solevip/solevip/api"

// database is the data behind a group: good while another node has every acknowledged write, too.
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
		is := no
		if g.Paired() && g.Database.NoFailover == "" {
			is = yes
		}
		out = append(out, database{g, is})
	}
	return out
}

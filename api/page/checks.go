package page

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/api"
)

// check is a health check of the node that was asked, and for which groups it counts.
type check struct {
	api.Check
	mark
	Groups []string
}

// Of names the groups.
func (c check) Of() string { return listed(c.Groups) }

// checks are those of all groups, bad ones first. One that answers alike for several is shown once.
func checks(s api.Status) []check {
	marks := map[string]mark{"good": yes, "replica": yes, "primary": yes, "bad": no}
	var out []check
	index := map[api.Check]int{}
	for _, g := range s.Groups {
		for _, c := range g.Checks {
			i, seen := index[c]
			if !seen {
				i, index[c] = len(out), len(out)
				out = append(out, check{Check: c, mark: cmp.Or(marks[c.StateText()], unknown)})
			}
			out[i].Groups = append(out[i].Groups, g.Name)
		}
	}
	slices.SortStableFunc(out, func(a, b check) int { return rank(a.mark) - rank(b.mark) })
	return out
}

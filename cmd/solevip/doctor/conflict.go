package doctor

import (
	"fmt"

	"github.com/solevip/solevip/api"
)

// contested finds the machines outside of the cluster that have addresses of groups. Each is one
// finding, because an old server may have hundreds of them.
func contested(all []api.Group) []Finding {
	type machine struct{ mac, link string }
	var found []machine
	first, more := map[machine]Finding{}, map[machine]int{}
	for _, g := range all {
		for _, s := range g.Contested {
			m := machine{s.MAC, s.Interface}
			if _, known := first[m]; known {
				more[m]++
				continue
			}
			first[m] = Of(Problem, "group "+g.Name, g.Contest(s))
			found = append(found, m)
		}
	}
	var out []Finding
	for _, m := range found {
		f := first[m]
		if more[m] > 0 {
			f.What += fmt.Sprintf("; that host has %d more of the cluster's VIPs", more[m])
		}
		out = append(out, f)
	}
	return out
}

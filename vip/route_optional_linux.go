package vip

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

func waitingKey(g *group, r Route) string { return g.name + " " + r.String() }

// noteOptional records what came of setting an optional route, and logs a change. It reports whether the route waited before.
func (k *Kernel) noteOptional(g *group, r Route, err error) (waited bool) {
	if err == nil {
		if _, waited = k.waiting.LoadAndDelete(waitingKey(g, r)); waited {
			k.log.Info("optional route is set", "group", g.name, "route", r.String())
		}
		return waited
	}
	_, waited = k.waiting.Swap(waitingKey(g, r), problem.Problem{
		Code: problem.RouteWaiting, Group: g.name, What: g.name + " is up without its optional " + err.Error(),
		Remedy: "bring its interface up, or correct the route",
	})
	if !waited {
		k.log.Info("optional route waits until it can be set", "group", g.name, "error", err)
	}
	return waited
}

// restoreOptional sets the optional routes that groups lack, as far as the kernel takes them.
func (k *Kernel) restoreOptional(groups []*group) (changes []Change, err error) {
	now := k.clock()
	groups = slices.DeleteFunc(slices.Clone(groups), func(g *group) bool {
		return !g.directed || !g.permit.Valid(now) || !slices.ContainsFunc(g.routes, func(r Route) bool { return r.Optional })
	})
	have, err := k.waysOf(groups)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		for _, r := range g.routes {
			if !r.Optional {
				continue
			}
			lost, refused := have.route(r) < 0 && !g.lacks(r.Source), k.setRoute(g, r, have)
			if waited := k.noteOptional(g, r, refused); lost && refused == nil && !waited {
				changes = append(changes, Change{What: Restored, Group: g.name, Way: r.String()})
			}
		}
	}
	return changes, nil
}

// WaitingRoutes has a problem for each optional route that a group is up without. It waits for no other call.
func (k *Kernel) WaitingRoutes() (all []problem.Problem) {
	for _, p := range k.waiting.Range {
		all = append(all, p.(problem.Problem))
	}
	slices.SortFunc(all, func(a, b problem.Problem) int { return cmp.Compare(a.What, b.What) })
	return all
}

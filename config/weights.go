package config

import (
	"fmt"
	"maps"
	"slices"

	"github.com/solevip/solevip/config/internal/report"
)

// mostWeighed bounds the checks of a group whose combinations are tried.
const mostWeighed = 16

// validateWeights warns of each weight that can't change the order of any two members, whatever the
// group's other checks do.
func validateWeights(rep *report.Report, g *Group, path string) {
	// A file's number multiplies its weight, so it can give any priority.
	counted := func(c Check) bool { return c.File != nil && c.Weight != 0 }
	if !g.Preempt || len(g.Members) < 2 || slices.ContainsFunc(g.Checks, counted) || rep.HasError(path) {
		return
	}
	if len(g.Checks) > mostWeighed {
		return
	}
	for i, c := range g.Checks {
		if c.Weight != 0 && !mayMoveGroup(g, i) {
			rep.Warn(fmt.Sprintf("%s[%d].weight", path, i),
				fmt.Sprintf("%d can never move the VIP: ", c.Weight)+
					"the check's failure lets no healthy member outrank the holder",
				"make the weight larger than the difference of the priorities, or remove it: "+
					"then a failed check causes a failover")
		}
	}
}

// mayMoveGroup reports whether a check's failure on some member can let another one outrank it,
// on which that check doesn't fail.
func mayMoveGroup(g *Group, check int) bool {
	c := g.Checks[check]
	for _, other := range g.Members {
		var rivals [256]bool // the priorities that it can have
		for sum := range weightSums(g, other, check) {
			if c.On(other) {
				sum += max(c.Weight, 0)
			}
			rivals[weighedPriority(g, other, sum)] = true
		}
		for _, holder := range g.Members {
			if holder == other || !c.On(holder) {
				continue
			}
			for sum := range weightSums(g, holder, check) {
				passes := weighedPriority(g, holder, sum+max(c.Weight, 0))
				fails := weighedPriority(g, holder, sum+min(c.Weight, 0))
				if slices.Contains(rivals[fails+1:passes+1], true) {
					return true
				}
			}
		}
	}
	return false
}

// weightSums is the set of all that a member's checks can add to its priority, except for one check.
func weightSums(g *Group, member string, except int) map[int]bool {
	sums := map[int]bool{0: true}
	for i, c := range g.Checks {
		if i != except && c.Weight != 0 && c.On(member) {
			for _, sum := range slices.Collect(maps.Keys(sums)) {
				sums[sum+c.Weight] = true
			}
		}
	}
	return sums
}

// weighedPriority is a member's priority with a sum of weights, which the address owner ignores.
func weighedPriority(g *Group, member string, sum int) int {
	if g.Priority[member] == 255 {
		return 255
	}
	return min(max(int(g.Priority[member])+sum, 1), 254)
}

package drain

import (
	"slices"

	"github.com/solevip/solevip/api"
)

// With three members, a round of drains moves a readers' VIP at most twice, in any order. It moves
// when its holder is drained, and then to the other replica. A drained primary hands over to the
// replica that doesn't have it.

// Target names the member that should get a group from a drained primary. It is "" if the usual
// choice, the synchronous standby, costs no readers their replica.
func Target(s api.Status, g api.Group) string {
	hasReaders := func(node string) bool {
		return slices.ContainsFunc(s.Groups, func(r api.Group) bool { return r.Reads == g.Name && r.Holder == node })
	}
	if d := g.Database; d != nil && d.Standby != "" && hasReaders(d.Standby) && !hasReaders(d.Spare) {
		return d.Spare
	}
	return ""
}

// awaitsReplica says that the node of a status has a readers' VIP which the other replica can't take
// yet, or is "". The primary would get it meanwhile.
func awaitsReplica(s api.Status, g api.Group) (why string) {
	i := slices.IndexFunc(s.Groups, func(of api.Group) bool { return of.Name == g.Reads && of.Database != nil })
	if i < 0 || g.Holder != s.Node {
		return ""
	}
	d := s.Groups[i].Database
	for _, node := range g.Members {
		if node == s.Node || node == d.Primary || server(d, node).Async {
			continue
		}
		ineligible := whyIneligible(s, g, node)
		if ineligible == "" {
			return ""
		}
		why = node + " can't take over " + g.Name + ": " + ineligible
	}
	return why
}

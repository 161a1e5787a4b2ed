package api

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// Rival describes a router of another cluster that uses one of our VRIDs.
func Rival(from netip.Addr, vrid uint8, addresses []netip.Addr) Problem {
	var theirs []string
	for _, a := range addresses {
		theirs = append(theirs, a.String())
	}
	return Problem{
		Code:   problem.RivalRouter,
		What:   fmt.Sprintf("%v belongs to another cluster and also uses virtual router %d, for %s", from, vrid, strings.Join(theirs, " ")),
		Remedy: "the clusters mistake each other's adverts for their own, so give one of them another vrid, on all of its nodes",
	}
}

// NetworkProblems are all the reasons in the network why clients may not reach the group. Each has
// its remedy behind a semicolon.
func (g Group) NetworkProblems() []string {
	all := slices.Concat(g.Unreachable, g.Rivals)
	for _, s := range g.Contested {
		all = append(all, g.ContestedBy(s))
	}
	return all
}

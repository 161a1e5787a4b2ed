package api

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// RivalText describes a router of another cluster that uses one of our VRIDs, and the remedy.
func RivalText(from netip.Addr, vrid uint8, addresses []netip.Addr) string {
	var theirs []string
	for _, a := range addresses {
		theirs = append(theirs, a.String())
	}
	return fmt.Sprintf("%v is of another cluster and has virtual router %d as well, for %s; "+
		"each takes the other's adverts for its own, so give one of the two clusters another vrid, on all of its nodes", from, vrid, strings.Join(theirs, " "))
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

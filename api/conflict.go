package api

import (
	"fmt"

	"github.com/solevip/solevip/internal/problem"
)

// AddressConflict is a host outside the cluster that claims one of a group's addresses on the link.
type AddressConflict struct {
	Address   string `json:"address"`
	Interface string `json:"interface"` // of the node that shows this status
	MAC       string `json:"mac"`
}

// Contest says what an address conflict means for the group, and what to do.
func (g Group) Contest(s AddressConflict) Problem {
	p := Problem{Code: problem.AddressContested, Group: g.Name, What: fmt.Sprintf("another host has %s (MAC address %s, on %s)", s.Address, s.MAC, s.Interface)}
	if g.Up {
		p.What, p.Remedy = p.What+", too, and clients reach one or the other", "remove the VIP from that host"
		return p
	}
	// The forced claim is no Command: it puts the address on two machines, and does not ask first.
	p.What, p.Remedy = p.What+", so the VIP is not brought up", "remove the VIP from that host, or bring it up anyway: "+problem.Solevip("switchover", g.Name, "--force")
	return p
}

// ContestedBy is the sentence of [Group.Contest].
func (g Group) ContestedBy(s AddressConflict) string { return g.Contest(s).String() }

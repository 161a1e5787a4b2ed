package api

import (
	"cmp"

	"github.com/solevip/solevip/internal/problem"
)

// SetReason fills the fields that say which rule matched.
func (g *Group) SetReason(why Problem) {
	g.Reason, g.ReasonCode, g.ReasonParts = why.String(), why.Code, Problem{}
	if why.Remedy != "" || why.Command != "" {
		g.ReasonParts = why
	}
}

// BareReason is the reason without its next step.
func (g Group) BareReason() string { return cmp.Or(g.ReasonParts.What, g.Reason) }

// IsLeaving reports whether the asked node is stopping the group, or releasing its lease.
func (g Group) IsLeaving() bool {
	return g.ReasonCode == problem.ReasonStopping || g.ReasonCode == problem.ReasonReleasing
}

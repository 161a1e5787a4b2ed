package api

import "cmp"

// SetReason fills the fields that say which rule matched.
func (g *Group) SetReason(why Problem) {
	g.Reason, g.ReasonCode, g.ReasonParts = why.String(), why.Code, Problem{}
	if why.Remedy != "" || why.Command != "" {
		g.ReasonParts = why
	}
}

// BareReason is the reason without its next step. That of an older daemon may still have it.
func (g Group) BareReason() string { return cmp.Or(g.ReasonParts.What, g.Reason) }

package main

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
)

// warnOfCost writes what a planned step costs, after a lead that names the step. cost may be zero.
func warnOfCost(w io.Writer, lead string, cost api.Problem) {
	if !cost.IsZero() {
		fmt.Fprintf(w, "solevip: warning: %s: %s\n", lead, cost)
	}
}

// warnOfStop warns an operator who takes a node out of service, and may stop it next.
func warnOfStop(w io.Writer, s api.Status, node string) {
	for _, n := range s.Nodes {
		if n.Name == node {
			warnOfCost(w, "keep "+node+" running, because the quorum needs it", n.StopCost)
		}
	}
}

// warnOfStandbyCosts writes what it costs to take a node out of service. If the daemon doesn't
// answer, the request that follows reports that.
func (f *client) warnOfStandbyCosts(c *cobra.Command, node string, force bool) {
	s, _ := f.api().Status(c.Context())
	warnOfStop(c.ErrOrStderr(), s, node)
	costs := func(to api.Candidate) bool { return !to.HandoverCost.IsZero() }
	for _, g := range s.Groups {
		if g.Holder != node || !slices.ContainsFunc(g.Candidates, costs) {
			continue
		}
		// Only a dry run tells which member the daemon chooses.
		a, err := f.api().Switchover(c.Context(), api.SwitchoverRequest{Group: g.Name, DryRun: true, Force: force})
		for _, to := range g.Candidates {
			if err != nil && g.Database != nil && to.Node == g.Database.Standby { // it gets the group when it is ready
				a.HandoverCost = to.HandoverCost
			}
		}
		warnOfCost(c.ErrOrStderr(), g.Name, a.HandoverCost)
	}
}

package status

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// failedChecks are a member's, by its last beat. Nothing is known of a member that doesn't beat.
func failedChecks(cl *snapshot.Cluster, g *snapshot.Group, node string) []arbiter.FailedCheck {
	if node == cl.Self {
		return g.FailedChecks
	}
	if all := cl.Record.Nodes[node].FailedChecks(g.Name); all != nil && cl.Presence(node) == verdict.IsAlive {
		return all
	}
	return nil
}

// isProblem reports whether a failed check needs attention. A healthy replica does only on the holder.
// A healthy primary never does, because it can serve a replica's clients.
func isProblem(c arbiter.FailedCheck, onHolder bool) bool {
	return !c.FindsOtherRole() || c.Replica && onHolder
}

// checkProblems are the failing checks of a group on all its members.
func checkProblems(cl *snapshot.Cluster, g *snapshot.Group, holder string) (out []api.Problem) {
	for _, node := range g.Config.Members {
		for _, c := range failedChecks(cl, g, node) {
			if isProblem(c, node == holder) {
				out = append(out, problem.NewCheckFailing(g.Name, node, c.Name, c.Why))
			}
		}
	}
	return out
}

// addChecks compares a member's health checks with the holder's. Those without a weight make the
// member ineligible, which is an obstacle of its own.
func addChecks(cl *snapshot.Cluster, m *verdict.Member, g *snapshot.Group, holder string) {
	ofHolder := slices.DeleteFunc(slices.Clone(failedChecks(cl, g, holder)), func(c arbiter.FailedCheck) bool {
		return !isProblem(c, true)
	})
	if m.Name == holder {
		if len(ofHolder) > 0 {
			m.FailingCheck = problem.NewCheckFailing(g.Name, holder, ofHolder[0].Name, ofHolder[0].Why)
		}
		return
	}
	own := failedChecks(cl, g, m.Name)
	for _, c := range slices.Backward(own) {
		shared := func(h arbiter.FailedCheck) bool { return h.Name == c.Name }
		switch {
		case !c.Weighted || c.Primary || slices.ContainsFunc(ofHolder, shared):
		case c.Replica && (g.HasDatabase || g.Config.PromoteHook): // the move would promote it
		case c.Replica:
			m.Outweighed = api.Problem{
				Code: problem.NotPromoted, Group: g.Name, Node: m.Name, Remedy: "promote its server first",
				What: fmt.Sprintf("the health check '%s' finds a replica on %s", c.Name, m.Name),
			}
		default:
			m.FailingCheck = problem.NewCheckFailing(g.Name, m.Name, c.Name, c.Why)
		}
	}
	// Release 0.5.0 only counts its checks, and includes those that find a replica. That is no alarm.
	if n := cl.Record.Nodes[m.Name]; own == nil && g.Config.Weighted && n.Knows < arbiter.Version {
		rank, _ := n.Rank(g.Name)
		if holders, _ := cl.Record.Nodes[holder].Rank(g.Name); rank.Failing > holders.Failing {
			m.Outweighed = problem.NewCheckFailing(g.Name, m.Name, "", "")
			m.Outweighed.What = "more checks with a weight fail on " + m.Name + " than on " + holder
		}
	}
}

// checkStatus converts a group's health checks on this node.
func checkStatus(g *snapshot.Group, holds bool) []api.Check {
	var out []api.Check
	for _, s := range g.Checks {
		failing := s.Fails() && slices.ContainsFunc(g.FailedChecks, func(c arbiter.FailedCheck) bool {
			return c.Name == arbiter.Brief(s.Name) && isProblem(c, holds)
		})
		out = append(out, api.Check{
			Name: s.Name, State: s.State.String(), Weight: s.Weight, Reason: s.Why,
			Replica: s.IsReplica(), Primary: s.Primary, Failing: failing,
			Pending: s.State == health.Unknown || s.Presumed,
		})
	}
	return out
}

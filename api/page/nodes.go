package page

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/tasks"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/internal/problem"
)

// NodeState is how a node stands, as far as the node that was asked can know. Without a quorum no beat
// is agreed, so silence proves nothing.
func NodeState(s api.Status, n api.Machine) string {
	switch {
	case s.Quorum || n.Failsafe:
		return n.State()
	case n.Name == s.Node:
		return "running, without a quorum"
	case n.Fenced:
		return "unknown; last known as fenced"
	}
	return "unknown, since " + s.Node + " has no quorum"
}

// quorum answers whether there is one. It is green only with a vote to spare.
func quorum(s api.Status) answer {
	switch {
	case !s.Protected():
		return answer{mark: none, Text: "No quorum is needed", More: "VRRP alone decides: no group has a lease."}
	case s.OtherLedger:
		return answer{mark: no, Text: "The configuration names another ledger", More: fmt.Sprintf("%s doesn't belong to that ledger, so it can't take over a group or fence a node.", s.Node)}
	case !s.Quorum:
		return answer{mark: no, Text: "No quorum here", More: fmt.Sprintf("%s can't reach a majority. It can't take over a group, and keeps its own only in failsafe mode, which all other members must confirm.", s.Node)}
	}
	a := answer{mark: yes, Text: "There is a quorum", More: responding(s)}
	switch spare, known := spareVote(s); {
	case !known:
		a.mark, a.Text = none, "There is a quorum; not known yet whether it would survive one more failure"
	case !spare:
		a.mark, a.Text = todo, "There is a quorum, but one more failure could lose it"
	}
	return a
}

func responding(s api.Status) string {
	var silent []string
	for _, n := range s.Nodes {
		if !tasks.Running(n) && !n.Failsafe {
			silent = append(silent, n.Name)
		}
	}
	text := fmt.Sprintf("%d of %d nodes respond", len(s.Nodes)-len(silent), len(s.Nodes))
	if len(silent) > 0 {
		text += fmt.Sprintf("; %s %s not", listed(silent), plural(len(silent), "does", "do"))
	}
	if s.Leader != "" {
		text += fmt.Sprintf(". %s is the Raft leader", s.Leader)
	}
	return text + "."
}

// spareVote reports whether the quorum would outlast the loss of one more voter.
func spareVote(s api.Status) (spare, known bool) {
	var voters, running []string
	for _, n := range s.Nodes {
		if n.Findings != nil && len(n.Findings.NoQuorumWithout) > 0 {
			return false, true
		}
		if n.Voter != nil && *n.Voter {
			voters = append(voters, n.Name)
			if tasks.Running(n) {
				running = append(running, n.Name)
			}
		}
	}
	isNeeded := func(lost string) bool {
		_, kept := verdict.QuorumWithout(voters, lost, func(node string) bool { return slices.Contains(running, node) })
		return !kept
	}
	switch {
	case slices.ContainsFunc(s.Groups, func(g api.Group) bool { return g.Verdict.Cause.Code == problem.NoSpareVote }):
		return false, true
	case slices.ContainsFunc(voters, isNeeded):
		return false, true
	case slices.ContainsFunc(s.Problems, missesVoter):
		return false, false
	}
	// Where the ledger is kept elsewhere, only a verdict vouches for it.
	ready := func(g api.Group) bool { return g.Protection != "vrrp" && g.Verdict.State == api.StateReady }
	return true, len(voters) > 0 || slices.ContainsFunc(s.Groups, ready)
}

// missesVoter reports whether a problem takes a vote away that the beats of the nodes don't show.
func missesVoter(p api.Problem) bool {
	return slices.Contains([]api.Code{problem.VoterUnreachable, problem.ArbiterUnreachable, problem.EtcdMemberUnreachable, problem.EtcdEndpointUnreachable}, p.Code)
}

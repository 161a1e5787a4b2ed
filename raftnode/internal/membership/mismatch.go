package membership

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

// Mismatches returns a problem for each node on which the file and Raft's configuration disagree.
func Mismatches(self string, names []string, servers []raft.Server) (out []problem.Problem) {
	voters := raftconf.VoterNames(servers)
	for _, name := range names {
		listed := slices.ContainsFunc(servers, func(s raft.Server) bool { return raftconf.NodeOf(s.ID) == name })
		switch {
		case slices.Contains(voters, name):
		case slices.ContainsFunc(servers, func(s raft.Server) bool { return raftconf.NodeOf(s.ID) == name && raftconf.IsInvitation(s) }):
			out = append(out, problem.Problem{
				Code: problem.LedgerImportWaits, Node: name, What: name + " has not joined the imported ledger yet", Remedy: "restart its daemon with the file of " + self,
			})
		case listed:
			out = append(out, problem.Problem{Code: problem.NodeJoining, Node: name, What: name + " is being added to the ledger: it votes when it has caught up"})
		default:
			out = append(out, problem.Problem{
				Code: problem.NodeNotAdded, Node: name, What: name + " is in the file but has no vote in the ledger",
				Remedy: "take it out of the file on every node, or take it in", Command: problem.Solevip("cluster", "add", name),
			})
		}
	}
	for _, v := range voters {
		if !slices.Contains(names, v) {
			out = append(out, problem.Problem{
				Code: problem.VoterNotInFile, Node: v, What: fmt.Sprintf("%s votes in the ledger but is not in the file of %s", v, self),
				// The removal is not offered as a Command, because it may take the last spare vote
				// without asking first.
				Remedy: "put it back into the file on every node, or take its vote away: " + problem.Solevip("cluster", "remove", v),
			})
		}
	}
	return out
}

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
				Code: problem.LedgerImportWaits, Node: name, What: name + " has not joined the restored or migrated cluster state yet", Remedy: "give " + name + " the same configuration as " + self + ", and restart solevip there",
			})
		case listed:
			out = append(out, problem.Problem{Code: problem.NodeJoining, Node: name, What: name + " is being added to the ledger: it votes when it has caught up"})
		default:
			out = append(out, problem.Problem{
				Code: problem.NodeNotAdded, Node: name, What: name + " is in the configuration but has no vote in the ledger",
				Remedy: "remove the node from the configuration everywhere, or add it to the cluster", Command: problem.Solevip("cluster", "add", name),
			})
		}
	}
	for _, v := range voters {
		if !slices.Contains(names, v) {
			out = append(out, problem.Problem{
				Code: problem.VoterNotInFile, Node: v, What: fmt.Sprintf("%s votes in the ledger but is not in the configuration of %s", v, self),
				// The removal is not offered as a Command, because it may take the last spare vote
				// without asking first.
				Remedy: "put the node back into the configuration everywhere, or remove it from the cluster: " + problem.Solevip("cluster", "remove", v),
			})
		}
	}
	return out
}

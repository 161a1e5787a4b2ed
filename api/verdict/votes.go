package verdict

import "slices"

// QuorumWithout reports whether the voters that can vote are a majority without one node, and names
// the others that can't. Without voters the ledger is kept elsewhere, and no node's loss counts.
func QuorumWithout(voters []string, lost string, canVote func(node string) bool) (missing []string, kept bool) {
	left := 0
	for _, voter := range voters {
		switch {
		case voter == lost:
		case canVote(voter):
			left++
		default:
			missing = append(missing, voter)
		}
	}
	return missing, len(voters) == 0 || 2*left > len(voters)
}

// againstQuorumWithout is why the voters would be no majority without a node, or zero. Where the ledger
// is kept elsewhere, only [Cluster.needs] tells.
func (c *Cluster) againstQuorumWithout(lost string) Cause {
	votes := func(node string) bool { return c.Nodes[node].Presence == IsAlive && c.Nodes[node].NoVote.IsZero() }
	if missing, kept := QuorumWithout(c.Voters, lost, votes); !kept {
		return c.noSpareVote(lost, missing)
	}
	// Lease renewals don't show a firewall, a cut link, or a disk that can't vote. The voters' reports do.
	isCutOff := func(node string) bool { return c.needs(node, lost) }
	missing, kept := QuorumWithout(c.Voters, lost, func(node string) bool { return votes(node) && !isCutOff(node) })
	if kept {
		return Cause{}
	}
	return tooFewReached(lost, missing[slices.IndexFunc(missing, isCutOff)])
}

// needs reports whether a running node has found that it would have no quorum without another one.
func (c *Cluster) needs(node, other string) bool {
	return c.Nodes[node].Presence == IsAlive && slices.Contains(c.Nodes[node].NoQuorumWithout, other)
}

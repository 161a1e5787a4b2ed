package verdict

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

// spareVote is [QuorumWithout] for the voters that beat. Where the ledger is kept elsewhere, only
// [Node.NoQuorumWithout] tells.
func (c *Cluster) spareVote(without string) (missing []string, spare bool) {
	return QuorumWithout(c.Voters, without, func(node string) bool {
		return c.Nodes[node].Presence == IsAlive && c.Nodes[node].NoVote.IsZero()
	})
}

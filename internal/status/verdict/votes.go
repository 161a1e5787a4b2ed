package verdict

// spareVote reports whether the voters that beat are a majority without a node, and names the others
// that don't. Where the ledger is kept elsewhere, only [Node.NoQuorumWithout] tells.
func (c *Cluster) spareVote(without string) (missing []string, spare bool) {
	left := 0
	for _, voter := range c.Voters {
		switch {
		case voter == without:
		case c.Nodes[voter].Presence == IsAlive && c.Nodes[voter].NoVote.IsZero():
			left++
		default:
			missing = append(missing, voter)
		}
	}
	return missing, len(c.Voters) == 0 || 2*left > len(c.Voters)
}

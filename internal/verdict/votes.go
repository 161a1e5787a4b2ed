package verdict

import "slices"

// spareVote reports whether the voters that beat are a majority without a node, and names the others
// that don't. Where the ledger is kept elsewhere, only [Node.NoQuorumWithout] tells.
func (c *Cluster) spareVote(without string) (missing []string, spare bool) {
	left := 0
	for _, voter := range c.Voters {
		switch {
		case voter == without:
		case c.Nodes[voter].Presence == IsAlive:
			left++
		default:
			missing = append(missing, voter)
		}
	}
	return missing, len(c.Voters) == 0 || 2*left > len(c.Voters)
}

// Seat is one vote in the ledger, as one node reaches it.
type Seat struct {
	Node    string // on whose machine it runs; "" for a machine outside the cluster
	Reached bool
}

// NoQuorumWithout names the nodes that take so many of the reached seats with them that no majority
// is left. Self is the node that reached them.
func NoQuorumWithout(self string, seats []Seat) []string {
	reached := 0
	on := map[string]int{}
	for _, s := range seats {
		if s.Reached {
			reached++
			on[s.Node]++
		}
	}
	var out []string
	for _, s := range seats {
		if s.Node != "" && s.Node != self && 2*(reached-on[s.Node]) <= len(seats) {
			out = append(out, s.Node)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

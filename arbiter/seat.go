package arbiter

// Seat is one vote in the ledger, as one node reaches it. No safety rule depends on it.
type Seat struct {
	Name    string // of the voter, the etcd member or the arbiter
	Node    string // the node of this cluster on whose machine it runs; "" for none
	Reached bool   // it answered lately, and could vote
	// Through is the node whose machine has all of etcd's endpoints that work; "" for none.
	Through string
}

// QuorumWithout reports whether the node that sees these seats would keep its quorum without
// another node's machine. A machine on which no seat depends changes nothing.
func QuorumWithout(seats []Seat, node string) bool {
	depends, left := false, 0
	for _, s := range seats {
		switch {
		case s.Node == node || s.Through == node:
			depends = true
		case s.Reached:
			left++
		}
	}
	return !depends || left > len(seats)/2
}

package problem

// NewLedgerSealed is the problem of a ledger that gives no group to another node.
func NewLedgerSealed() Problem {
	return Problem{Code: LedgerSealed, What: "the ledger is sealed for a migration, so no node takes over"}
}

// NewNoSpareVote is the problem of too few voters to do without a node.
func NewNoSpareVote(without string) Problem {
	return Problem{
		Code: NoSpareVote, What: "without " + without + " there would be no quorum",
		Remedy: "failover needs three voting nodes: " +
			"add an arbiter to the configuration, and give it a vote with solevip cluster add",
	}
}

// NewArbitersOverloaded is the problem of shared arbiters that serve too many clusters.
func NewArbitersOverloaded(what string) Problem {
	return Problem{Code: ArbitersOverloaded, What: what, Remedy: "move some clusters to other arbiters"}
}

// NewVoterDiskStalled is the problem of a node whose write to its state directory hangs.
func NewVoterDiskStalled(node string) Problem {
	p := newDiskStalled(node+"'s disk", "the storage of the state directory")
	p.Node = node
	return p
}

// NewArbiterDiskStalled is [NewVoterDiskStalled] for a shared arbiter.
func NewArbiterDiskStalled(address string) Problem {
	p := newDiskStalled("the disk of arbiter "+address, "that arbiter's storage")
	p.Device = address
	return p
}

func newDiskStalled(disk, storage string) Problem {
	return Problem{
		Code: LedgerDiskStalled, What: disk + " is stalled, so it doesn't vote until the write returns",
		Remedy: "if no snapshot or backup is running, check " + storage,
	}
}

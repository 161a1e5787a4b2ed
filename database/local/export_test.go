package local

// Adopt is [Exchange.AdoptOwned] for data that the test has written. See [Exchange.Claim].
func (e Exchange) Adopt() error { return e.adopt(e.Claim) }

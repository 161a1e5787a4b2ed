package problem

// These are about a holder's successors, whose promises keep its groups up without the ledger.
const (
	HeldWithoutLedger Code = "held-without-ledger"
	PromiseMissed     Code = "promise-missed"
	SuccessorAwaited  Code = "heir-awaited"
)

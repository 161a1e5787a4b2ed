package problem

// These are about a holder's heirs, whose promises keep its groups up without the ledger.
const (
	HeldWithoutLedger Code = "held-without-ledger"
	PromiseMissed     Code = "promise-missed"
	HeirAwaited       Code = "heir-awaited"
)

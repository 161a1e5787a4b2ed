package membership

// These are the values of changeRequest.Do.
const (
	addNode    = "add"
	removeNode = "remove"
)

// changeRequest is the body of wire.AskMember.
type changeRequest struct {
	Do   string `json:"do"`
	Node string `json:"node"`
}

// changeAnswer answers a changeRequest. The client repeats the request until Done is set. Each
// request takes one step at most, so a new leader can continue the change.
type changeAnswer struct {
	Done    bool     `json:"done"`
	Changed bool     `json:"changed"`
	Voters  []string `json:"voters"`
}

// admitRequest is the body of wire.AskReadmit. It names a disk and its newest applied entry.
type admitRequest struct {
	ID      string `json:"id"`
	Applied uint64 `json:"applied"`
}

// admitAnswer answers an admitRequest.
type admitAnswer struct {
	Ledger string `json:"ledger"`
	Voter  bool   `json:"voter"`
}

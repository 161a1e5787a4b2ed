package api

import "github.com/solevip/solevip/internal/problem"

// DismissRequest is an operator's word that a database's clients needn't come back after its last move.
type DismissRequest struct {
	Group    string `json:"group"`
	Operator string `json:"operator"`
}

// DismissAnswer says whether the primary was still waiting for them.
type DismissAnswer struct {
	Group     string `json:"group"`
	Dismissed bool   `json:"dismissed"`
}

// The values of [Database.Clients].
const (
	// ClientsAwaited says that clients were busy before the last move, and still have time to come back.
	ClientsAwaited = "awaited"
	// ClientsMissing says that this time is over.
	ClientsMissing = "missing"
)

// ClientsAreMissing reports whether the cause is that no client has come back after a move.
func (v Verdict) ClientsAreMissing() bool { return v.Cause.Code == problem.ClientsMissing }

package dbstate

// Greeting is how a connection to another member's server ended. The zero value is a clean success.
type Greeting struct {
	// Failure says why the server's greeting didn't arrive. A refusal of the account is a greeting.
	Failure string
	// Blocked says that the connection was neither accepted nor refused by the other machine.
	Blocked bool
	// Counted says that the server may have logged the attempt, or counted it as an error.
	Counted bool
	// Untried says that the failure is this node's own, and tells nothing about the server.
	Untried bool
}

package database

// Stoppable is a [Server] that can tell an operator's stop from a crash.
type Stoppable interface {
	// Stopped reports a stop that somebody ordered from the service manager. It returns at once.
	Stopped() Stop
}

// Stop is an operator's wish that the server does not run. It lasts until somebody starts the
// server, or the machine boots. The zero value means that nobody stopped it.
type Stop struct {
	Ordered bool
	Done    bool   // the server has ended
	Undo    string // the command that starts it again
}

// String is the status line of a server that was stopped.
func (s Stop) String() string {
	return "the database server was stopped by an operator, and stays stopped; to start it: " + s.Undo
}

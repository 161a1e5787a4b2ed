package database

// Stoppable is a [Server] that can tell an operator's stop from a crash.
type Stoppable interface {
	// Stopped reports a stop that somebody ordered from the service manager. It returns at once.
	Stopped() Stop
}

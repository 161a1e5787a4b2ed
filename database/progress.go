package database

// Progress is how far the standby has confirmed the primary's commits.
type Progress struct {
	// Waits says that the wait for a replica is switched on.
	Waits bool
	// Waiting says that the standby owes an answer. A wait for a lock or for the local disk doesn't
	// count.
	Waiting bool
	// Client says that a commit waits for that answer, or was cut short without it, and isn't
	// solevip's own. It may be left false until a wait has lasted from one call to the next.
	Client bool
	// The standby has all commits up to this call once Confirmed has reached this Written. The unit
	// is the server's own.
	Written, Confirmed uint64
	// NeedsCheck says that something has changed which must not wait for the next regular check.
	NeedsCheck bool
	// Interrupted says that a wait may have ended without the standby's answer since the last call.
	// Only a server whose waiters have no position must report it.
	Interrupted bool
}

package dbstate

// Slots is what a server reports of the users' replication slots.
type Slots struct {
	// Names are the slots of a primary, or those of the primary that a replica's promotion would lose.
	Names []string
	// Logical says that one of them is a logical slot.
	Logical bool
	// Current says that the primary's slots were read during this check.
	Current bool
	// HasCopies says that a replica's promotion may keep slots, even ones that were just dropped.
	HasCopies bool
	// Copying says that the replica is getting all of them by itself. Otherwise Remedy may say how.
	// Without Names, the replica has yet to record a change, such as a dropped slot.
	Copying bool
	Remedy  string
	// NeedsRestart says that a copy is ready for the replica's next start, and that the server runs no
	// work that a restart would harm.
	NeedsRestart bool
}

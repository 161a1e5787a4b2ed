package service

// Report is the state of a group's list on one node. It is zero for a group without services.
type Report struct {
	// Items are in the order of the list that is in force, with the marker of the addresses.
	// Items that wait for the next start follow.
	Items []ItemReport
	// Down names the first item that should run here and doesn't, or is "". Meanwhile the group
	// counts as down, although its addresses may be up.
	Down string
	// Waits says why nothing is started or restarted now although something should be, or is "".
	Waits string
	// FormerHook is the path of a demote hook that the file no longer has, and that runs at the next
	// stop. It is also set in a group without services.
	FormerHook string
}

// ItemReport is the state of one item.
type ItemReport struct {
	Kind   Kind
	Name   string
	Result        // of the newest look
	Action Action // what the daemon does to it now
	// Stray says that it is not stopped although this node doesn't hold the group.
	Stray bool
	// StopFailed says that the last stop did not end with the item seen stopped.
	StopFailed bool
	Restarts   int    // within RestartWindow
	LastError  string // why it last died, or failed to start or to stop; it stays until a reload
	Note       string // see Env.Note; it stays until the next start
	Pending    Pending
}

// Action is a call of an [Item] that is under way, or "".
type Action string

// The actions.
const (
	Starting Action = "starting"
	Stopping Action = "stopping"
)

// Pending says how the file differs from what the holder has started, or is "".
type Pending string

// The differences.
const (
	Added   Pending = "added"   // it has not run yet, and its failure moves nothing
	Changed Pending = "changed" // it keeps its former settings or place until the group stops here
	Removed Pending = "removed" // it is stopped with the group, and is not restarted
)

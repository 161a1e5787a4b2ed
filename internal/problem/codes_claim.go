package problem

// These keep everybody from fencing a group's suspect, so the group waits for an operator.
const (
	NodeAwaited     Code = "node-awaited"
	FormerDaemon    Code = "former-daemon"
	PrimaryStranded Code = "writer-stranded"
)

// These end a boot: it holds and claims nothing more.
const (
	DeclaredDead Code = "node-declared-dead"
	NameTaken    Code = "node-name-taken"
	NodeCopied   Code = "node-copied"
)

// These keep a node from asking for a group.
const (
	NodeNotJoined  Code = "node-not-joined"
	PrimaryUnknown Code = "database-writer-unknown"
	MayLackWrites  Code = "database-may-lack-writes"
)

package dbstate

import "net/netip"

// Rebuild is what a read-only server's files say about an automatic rebuild.
type Rebuild struct {
	// RewindInterrupted says that a rewind has begun and not ended, so no server can start from the
	// data. Their errant transactions were saved before it began.
	RewindInterrupted bool
	// AwaitsLogFrom is set while a starting server needs the log of that server to become consistent, as
	// it does after a rewind. Its source can't be changed before that.
	AwaitsLogFrom netip.AddrPort
	// KeptCopy is the path of old data that an earlier automatic rebuild has kept, or "".
	KeptCopy string
	// Token is the one that the automatic rebuild which made the present data was given, or "".
	Token string
}

// LogMissing is the error of a replica that needs a part of the log which the primary no longer has.
// The replica has no errant transactions, or only saved ones that were never acknowledged.
type LogMissing string

func (e LogMissing) Error() string { return string(e) }

// Notice is the latest news of an automatic rebuild, for a notification. Number counts the notices of
// one process.
type Notice struct {
	Number  uint64
	Outcome RebuildOutcome
	Text    string
}

// RebuildOutcome is how an automatic rebuild stands. Its values appear in notifications.
type RebuildOutcome string

// The outcomes.
const (
	RebuildStarted RebuildOutcome = "started"
	RebuildDone    RebuildOutcome = "done"
	RebuildFailed  RebuildOutcome = "failed"
)

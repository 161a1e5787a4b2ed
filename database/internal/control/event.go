package control

import (
	"time"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/hold"
	"github.com/solevip/solevip/database/internal/syncset"
)

// Event is something that has happened. Its effect is in the file of its concern.
type Event interface {
	apply(m *Machine, now time.Duration)
}

// Events from the daemon. Only Tick uses the time.
type (
	// Recorded brings the group's state in the ledger.
	Recorded struct{ GroupState dbstate.GroupState }
	// Serving says that the server is the primary of an epoch without a promotion; 0 is none.
	Serving struct{ Epoch uint64 }
	// Recalled brings [Machine.Missed] of an earlier process.
	Recalled struct{ Missed string }
	// WaitResumed brings [Machine.FollowerWait] of an earlier process.
	WaitResumed struct{ Wait FollowerWait }
	// ClientsResumed brings [Machine.SavedClients] of an earlier process.
	ClientsResumed struct{ Saved clients.Saved }
	// Tick only says that time has passed.
	Tick struct{}
)

// Events of observing. None leads to an action that changes the server.
type (
	// CheckBegan is answered with [Observe].
	CheckBegan struct{}
	// Observed is the result of a check.
	Observed struct {
		Observe
		State       dbstate.State
		Stop        dbstate.Stop
		Reading     Reading
		KillCommand string // only for a server that runs and doesn't respond
	}
	// Replies is the state of the hold on replies to clients. It doesn't use the time.
	Replies struct {
		Held               bool
		HeldAt, ReleasedAt time.Duration
		// Owed is the age of the oldest missing acknowledgement, ClientWaited that of a client's.
		Owed, ClientWaited time.Duration
		Transfer           hold.Transfer
	}
	// DiskTested says whether only heartbeats commit, on a disk that takes no new block.
	DiskTested struct{ Exhausted bool }
	// DataRejected says that the server's data may lack acknowledged writes.
	DataRejected struct {
		State dbstate.State
		Why   string
	}
)

// Events of the keeper's loop and its lanes.
type (
	// Decide follows each regular check. It is answered with the tasks that are due, and with a
	// [RunStep] if the role lane is free.
	Decide struct{ RoleLaneFree bool }
	// TimerFired follows a [SetTimer].
	TimerFired struct{ Timer Timer }
	// StepEnded follows a [RunStep].
	StepEnded struct {
		Step Step
		Outcome
		Stopped bool // an operator has stopped the server
	}
	// RoleLaneFreed says that a step or a request has ended, so earlier checks are out of date.
	RoleLaneFreed struct{}
	// TaskEnded follows a [RunTask] or a [MarkGap].
	TaskEnded struct {
		Task      dbstate.Task
		Succeeded bool
	}
	// Rehearsed follows a [Rehearse].
	Rehearsed struct {
		Found []dbstate.Finding
		Err   error
		// Clients is the digest of the list of clients. On a replica, PrimaryLacks came with it.
		Clients      string
		PrimaryLacks []string
		// IsCutOff says that this replica keeps failing to fetch the primary's list.
		IsCutOff bool
	}
	// ClientsListed brings the digest of the clients that must be rehearsed. It doesn't use the time.
	ClientsListed struct{ Digest string }
	// ClientsSampled says which clients the primary has seen since the last such event.
	ClientsSampled struct{ Activity clients.Activity }
	// UpkeepPaused precedes whatever makes the server read-only.
	UpkeepPaused struct{}
	// HeartbeatDue is answered with [CommitHeartbeat], with [VerifyData], or not at all.
	HeartbeatDue struct{ Stopped bool }
	// HeartbeatEnded follows a [CommitHeartbeat].
	HeartbeatEnded struct {
		Outcome
		Row      dbstate.Heartbeat
		Position string
	}
)

// Events from within a role change.
type (
	// Began and Ended enclose a phase. They don't use the time.
	Began struct{ Phase Phase }
	Ended struct{ Phase Phase }
	// PromotionRecorded says that the ledger now names this node as the primary.
	PromotionRecorded struct{}
	// AwaitsFollowers says that the server has become writable, and for whom its commits wait.
	AwaitsFollowers struct{ Nodes []string }
	// Promoted says that a promotion which the daemon asked for is complete.
	Promoted struct{ Epoch uint64 }
	// DemotionBegan is answered with [Demote].
	DemotionBegan struct{ Planned, Stopped bool }
	// SwitchoverPrepares is answered with [Flush] if that is worth it.
	SwitchoverPrepares struct{}
	// SteppedDown says that a switchover has demoted the server, and the standby has all of its commits.
	SteppedDown struct{}
	// SwitchoverEnded has the reason for a refusal, or "".
	SwitchoverEnded struct{ Refused string }
	// StandbyProved says that a new standby has all commits: see [Machine.BeginProof].
	StandbyProved struct{ Proof syncset.Proof }
	// Rebuilt says that a new copy is in place. Distrusts is the ledger's count when it began, and Doubts
	// are those that the Primary had reported by then.
	Rebuilt struct {
		Distrusts  uint64
		Primary    string
		Doubts     dbstate.Doubts
		FromBackup bool
	}
	// CopyRegistered says that the ledger has accepted or refused this node's copy.
	CopyRegistered struct{}
)

// Outcome is how a step or a heartbeat ended. The zero value is a success.
type Outcome struct {
	Err   error
	Cause Cause
}

// Cause classifies an error.
type Cause int

// The causes that the machine tells apart. Package database has an error for each.
const (
	OtherCause Cause = iota
	Cancelled
	NotInForce
	NotSetUp
	NotLogged
	Unconfirmed
	LoginRefused
	Errant
	UnacknowledgedTail // errant transactions that no client saw committed
	LogMissing         // see [dbstate.LogMissing]
	AwaitsDelay
)

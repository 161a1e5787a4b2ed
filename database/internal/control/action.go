package control

import (
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/verification"
)

// Action is one of the types below.
type Action interface{ action() }

// Actions that change the server, by lane.
type (
	// RunStep runs in the role lane.
	RunStep struct {
		Step Step
		Why  string
	}
	// Demote ends the primary's writes, in the role lane. Epoch is the one that it served.
	Demote struct {
		Method Method
		Epoch  uint64
	}
	// Flush writes dirty pages before a switchover, outside the lanes.
	Flush struct{}
	// CommitHeartbeat runs in the heartbeat lane.
	CommitHeartbeat struct{}
	// RunTask runs in the upkeep lane.
	RunTask struct{ Task dbstate.Task }
	// MarkGap records in the data that a gap in the log lasts until now, in the upkeep lane.
	MarkGap struct{ Number uint64 }
	// Rehearse tries out a takeover in the upkeep lane. [Rehearsed] returns the result.
	Rehearse struct{}
)

// Actions that leave the server as it is.
type (
	// Observe checks the server. [Observed] returns it with the result.
	Observe struct {
		checkNumber uint64
		beganAt     time.Duration
		ledger      ledgerView
	}
	// VerifyData compares the heartbeat row with the newest one that was committed.
	VerifyData struct{}
	// CheckNow brings the next check forward.
	CheckNow struct{}
	// HeartbeatNow brings the next heartbeat forward.
	HeartbeatNow struct{}
	// SetTimer replaces a timer's deadline.
	SetTimer struct {
		Timer Timer
		After time.Duration
	}
	// Expect passes the members on to the driver.
	Expect struct{ dbstate.Expected }
	// Notify has the daemon read the report.
	Notify struct{}
	// LogFailure says that the event's error is new.
	LogFailure struct{}
	// Verify compares this replica's data with the primary's, outside the lanes. So many Replicas share
	// the primary's budget for the background pass.
	Verify struct {
		Job      verification.Job
		Replicas int
	}
	// StopVerify ends that comparison.
	StopVerify struct{}
	// LogRepair says that the data no longer differ.
	LogRepair struct{}
	// LogClients says that the clients of a move are missing, or are back after that.
	LogClients struct {
		Missing bool
		LastOn  string
	}
)

func (RunStep) action()         {}
func (Demote) action()          {}
func (Flush) action()           {}
func (CommitHeartbeat) action() {}
func (RunTask) action()         {}
func (MarkGap) action()         {}
func (Rehearse) action()        {}
func (Observe) action()         {}
func (VerifyData) action()      {}
func (CheckNow) action()        {}
func (HeartbeatNow) action()    {}
func (SetTimer) action()        {}
func (Expect) action()          {}
func (Notify) action()          {}
func (LogFailure) action()      {}
func (Verify) action()          {}
func (StopVerify) action()      {}
func (LogRepair) action()       {}
func (LogClients) action()      {}

// Timer names a deadline.
type Timer int

// The timers, and their number.
const (
	DownAfterTimer Timer = iota
	AloneAfterTimer
	HeartbeatTimer // the last heartbeat is no longer fresh
	ConfirmTimer   // the grace for a confirmation is over
	GapTimer
	FollowerTimer // a follower's turn, or its pause after a failure, is over
	VerifyTimer   // the pause after a comparison is over
	Timers
)

// Step is an action of the role lane. Steps run one at a time.
type Step string

// The steps. Their values appear in the log, and are released.
const (
	noStep         Step = ""
	Start          Step = "start"
	MakeReadOnly   Step = "close"
	PromoteAgain   Step = "reopen"
	DropStandby    Step = "go-alone" // in the ledger first, then on the server
	ReplaceStandby Step = "replace"  // dropped in the ledger, while commits keep waiting
	AddStandby     Step = "pair"     // on the server first, then in the ledger
	Follow         Step = "follow"
	Unblock        Step = "unblock"  // replay, as a promotion would
	DisableSync    Step = "unpair"   // the database is detached
	EnableSync     Step = "wait"     // with alone_after: never, commits wait even without a standby
	Distrust       Step = "distrust" // a copy may have missed writes
	RegisterCopy   Step = "enrol"
	Fix            Step = "mend"    // the problems that the driver can correct
	Rebuild        Step = "renew"   // a replica can't continue
	Restart        Step = "restart" // in order, because the server refuses everybody

	RestartForSlots Step = "restart-for-slots" // a replica, so that it reads the copy of a slot
)

// isMinor reports whether a step can wait for all others, and delays none of them when it fails.
func (s Step) isMinor() bool { return s == RegisterCopy || s == Fix }

// Limit is how long a step may go without progress.
func (s Step) Limit() time.Duration {
	if s.isMinor() || s == Unblock {
		return minorPause
	}
	return 30 * time.Second
}

package database

import (
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/lag"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/problem"
)

// A driver reports these values in its [State], or through the optional interfaces of abilities.go.
// They are declared where the keeper's state machine can import them.
type (
	// Acks is what a driver observed about the acknowledgements of a primary's commits.
	Acks = dbstate.Acks
	// Backlog says who waits for the standby on a primary, and whether the log is on its way there.
	Backlog = dbstate.Backlog
	// Waiter is a session whose commit may be waiting.
	Waiter = dbstate.Waiter
	// Stream is the TCP connection on which a member receives the log.
	Stream = dbstate.Stream
	// Session is a TCP connection that has logged in at a server.
	Session = dbstate.Session
	// Finding is a part of a takeover that has failed in a rehearsal.
	Finding = dbstate.Finding
	// FindingProblem is the problem of a [Finding]. A [Problem] converts to it.
	FindingProblem = dbstate.Problem
	// LogPosition is how far a server is in the primary's log.
	LogPosition = lag.Position
	// LogOffset is a place in that log.
	LogOffset = lag.Offset
	// LogMissing is the error of a replica that needs log which the primary no longer has.
	LogMissing = dbstate.LogMissing
	// Logins is how the newest test login to a server ended, and why.
	Logins = dbstate.Logins
	// LoginResult is the result of a test login.
	LoginResult = dbstate.LoginResult
	// PrivateText may quote rows or statements. Printing, logging or encoding it shows a placeholder.
	PrivateText = private.Text
	// ProblemCode names a kind of fault.
	ProblemCode = problem.Code
	// RebuildState is what a read-only server's files say about an automatic rebuild.
	RebuildState = dbstate.Rebuild
	// Recovery is the progress of an operator's recovery from a backup.
	Recovery = dbstate.Recovery
	// Tables is how many tables of users a server had during a range of heartbeats.
	Tables = dbstate.Tables
	// Task is an action that changes a server, but never its role.
	Task = dbstate.Task
)

// NewPrivateText returns a value for [Problem.Private] or [Extra.Rows].
func NewPrivateText(text string) PrivateText { return private.New(text) }

// The keeper reports these values in its [Report].
type (
	// Notice is the latest news of an automatic rebuild.
	Notice = dbstate.Notice
	// RebuildOutcome is how far that rebuild has come.
	RebuildOutcome = dbstate.RebuildOutcome
)

// The outcomes of an automatic rebuild.
const (
	RebuildStarted = dbstate.RebuildStarted
	RebuildDone    = dbstate.RebuildDone
	RebuildFailed  = dbstate.RebuildFailed
)

// The results of a test login. Each result from LoginFails on implies the one before it.
const (
	LoginUnknown        = dbstate.LoginUnknown        // the test proves nothing
	LoginWorks          = dbstate.LoginWorks          // a new connection was accepted
	LoginFails          = dbstate.LoginFails          // solevip can't log in, although clients may
	Refuses             = dbstate.Refuses             // no ordinary client can log in
	RefusesForGood      = dbstate.RefusesForGood      // the cause is a fault that doesn't pass by itself
	RefusesUntilRestart = dbstate.RefusesUntilRestart // a restart removes that fault
)

// The stages of a recovery from a backup.
const (
	Recovering = dbstate.Recovering // the server is down, or has not reached its target
	Recovered  = dbstate.Recovered  // the server waits at its target, and is read-only
)

// The keeper asks a driver for these tasks. The driver checks each condition again before it acts.
const (
	Evict            = dbstate.Evict            // stop replicas other than the standby from acknowledging
	Confirm          = dbstate.Confirm          // wait until the standby has all that is logged now
	ReleaseCommits   = dbstate.ReleaseCommits   // end the wait of commits that the standby has received
	ReleaseHeartbeat = dbstate.ReleaseHeartbeat // end the heartbeat's wait, if no client's commit waits
	CancelWaits      = dbstate.CancelWaits      // end waits that have outlasted synchronous replication
	LetMembersIn     = dbstate.LetMembersIn     // unlock the members that were shut out for a new standby
)

// A driver may list these tasks, and [LetMembersIn], in [State.Due].
const (
	UnlockAccounts = dbstate.UnlockAccounts // undo the evictions that may also keep a member out
	RecordEvents   = dbstate.RecordEvents   // record which scheduled events the primary runs
	AcceptOffers   = dbstate.AcceptOffers   // take over harmless errant transactions from a replica
	EndOwnSessions = dbstate.EndOwnSessions // disconnect from a server whose shutdown waits for it
)

package database

import (
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/internal/db/dbstate"
)

// The values that a [Server] reports and takes. Their fields are documented in package dbstate,
// which the pure packages can import.
type (
	// State is what one check found on a server.
	State = dbstate.State
	// Problem is something about a server that an operator should know.
	Problem = dbstate.Problem
	// Extra describes a server's errant transactions.
	Extra = dbstate.Extra
	// Replay is what a promotion would find on a replica.
	Replay = dbstate.Replay
	// Process is what the operating system knows of a server that doesn't respond.
	Process = dbstate.Process
	// Stall is what the running heartbeat waits for.
	Stall = dbstate.Stall
	// Obstacle is the cause of a [Stall].
	Obstacle = dbstate.Obstacle
	// Stop says that an operator has stopped the server.
	Stop = dbstate.Stop
	// Peer is another node's server.
	Peer = dbstate.Peer
	// Expected is what the ledger says of a server's place in its group.
	Expected = dbstate.Expected
	// Heartbeat is the row that the primary commits about once a second.
	Heartbeat = dbstate.Heartbeat
)

// The values of [Process].
const (
	ProcessUnknown = dbstate.ProcessUnknown
	ProcessRuns    = dbstate.ProcessRuns
	ProcessGone    = dbstate.ProcessGone
)

// The values of [Obstacle].
const (
	OnUnknown = dbstate.OnUnknown
	OnLock    = dbstate.OnLock
	OnPartner = dbstate.OnPartner
	OnQueue   = dbstate.OnQueue
	OnStorage = dbstate.OnStorage
	OnServer  = dbstate.OnServer
)

// The values that a [Keeper] takes from the ledger. Their fields are documented in package control.
type (
	// Standing is a group's state, as this node knows it from the ledger.
	Standing = control.Standing
	// Member is one node that may hold the group.
	Member = control.Member
)

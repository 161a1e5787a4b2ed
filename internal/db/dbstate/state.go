// Package dbstate has the values that the pure packages of the database layer decide on.
//
// Most in this file mirror released types of package database, which documents their fields. That
// package imports the pure ones, so they can't import it. database/convert.go translates.
package dbstate

import (
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/db/lag"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/problem"
)

// State is what one check found on a server.
type State struct {
	Up, Writable, LockedOut, Hangs, Exiting           bool
	Connected, Applying, Acknowledges, Renamed, Waits bool

	Life, Copy, Position, Received, Commits    string
	Unsure, Version, FullDisk, Backup, Started string

	Source    netip.AddrPort
	Replay    Replay
	Logins    Logins
	Lag       time.Duration
	Waiting   int
	Answering []netip.Addr
	Problems  []Problem
	Process   Process
	Stall     Stall
	Recovery  Recovery
	Log       *lag.Position
	Tables    Tables
	Rebuild   Rebuild
	Slots     *Slots
	Acks      *Acks
	Due       []Task
}

// Recovery is the progress of an operator's recovery from a backup, where the server shows it.
type Recovery string

// The stages of a recovery. Without one the value is "".
const (
	Recovering Recovery = "running" // the server is down, or has not reached its target
	Recovered  Recovery = "done"    // the server waits at its target, and is read-only
)

// The parts of a state, and of a server's place in its group.
type (
	Process  int
	Obstacle int
	Stall    struct {
		On     Obstacle
		Detail string
	}
	Replay struct {
		Blocked                                string
		SmallBacklog, Pending, Paused, Refused bool
	}
	Problem struct {
		Text, Remedy                                   string
		Breaks, Gap, Warns, Mendable, LostByMove, Kept bool
		Private                                        private.Text
		Code                                           problem.Code
		Command, Verb                                  string
	}
	Stop struct {
		Ordered, Done bool
		Undo          string
	}
	Peer struct {
		Node    string
		Address netip.AddrPort
	}
	Heartbeat struct {
		Data   string
		Number uint64
	}
)

// The values of [Process].
const (
	ProcessUnknown Process = iota
	ProcessRuns
	ProcessGone
)

// The values of [Obstacle].
const (
	OnUnknown Obstacle = iota
	OnLock
	OnPartner
	OnQueue
	OnStorage
	OnServer
)

// String is the status line of a server that was stopped.
func (s Stop) String() string {
	return "the database server was stopped by an operator, and stays stopped; to start it: " + s.Undo
}

// ForGroup returns the problem with its command for a group.
func ForGroup(p Problem, group string) Problem {
	if p.Verb != "" && p.Command == "" {
		p.Command = problem.Solevip("db", p.Verb, group)
	}
	return p
}

// FirstProblem returns the text of the first problem that matches, or "".
func FirstProblem(s State, matches func(Problem) bool) string {
	if i := slices.IndexFunc(s.Problems, matches); i >= 0 {
		return s.Problems[i].Text
	}
	return ""
}

// Tables is how many tables of users a server had at each heartbeat from From to To. A heartbeat
// has the same place in every member's log, so servers can be compared whatever their lag.
type Tables struct {
	Count int    `json:"count,omitempty"`
	From  uint64 `json:"from,omitempty"` // 0 where nothing is known
	To    uint64 `json:"to,omitempty"`
	// Loader is a session that may have created tables past the log, and may still be filling them.
	Loader string `json:"loader,omitempty"`
}

// SaveOnlyCopy is the remedy for [problem.OnlyCopy].
const SaveOnlyCopy = `this server may have the only complete copy, so keep its data; ` +
	`see "Data that only a replica has" in docs/backups.md`

// Bypassed is the problem of a replica that lacks data which are not in the primary's log.
func Bypassed(text string) Problem {
	return Problem{Code: problem.LogBypassed, Text: text, Remedy: "when the load has finished, rebuild this replica", Verb: "rebuild", Breaks: true, Gap: true}
}

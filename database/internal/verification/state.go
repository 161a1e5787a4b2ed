// Package verification decides when a replica's data are compared with the primary's, and what follows
// from the result. It is a part of the keeper's machine, and has no effects. Package verify compares.
//
//   - doubts.go turns a server's signals into doubts, and ends them.
//   - schedule.go chooses the next comparison.
//   - result.go takes a comparison's result, and judges whether a cause explains a difference.
package verification

import (
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// Saved is the part of [State] that outlasts the process, in the note of one copy of the data. The
// tags are that file's format. Times are Unix seconds of this node's server.
type Saved struct {
	// Token is that of the last [dbstate.Signals], and Serial the last that a doubt was given.
	Token  string         `json:"token,omitempty"`
	Serial uint64         `json:"serial,omitempty"`
	Own    dbstate.Doubts `json:"own,omitzero"`
	// IsPrimary is the role at the last signals. Shared is the serial up to which some replica was found
	// equal since it began.
	IsPrimary bool   `json:"is_primary,omitempty"`
	Shared    uint64 `json:"shared,omitempty"`
	// Promotion is the newest one in the ledger when this server last had the primary's log.
	Promotion string `json:"promotion,omitempty"`
	// TrustedUnder is the [View.Term] in which the ledger last trusted this copy.
	TrustedUnder string `json:"trusted_under,omitempty"`

	// These are as in [dbstate.Verification].
	ClearedWith string `json:"cleared_with,omitempty"`
	Cleared     uint64 `json:"cleared,omitempty"`
	EqualAt     int64  `json:"equal_at,omitempty"`

	// Differs names an object that is proved to differ. Unexplained says that no cause on the primary
	// explains that. Both last until a comparison of everything finds the data equal.
	Differs     string `json:"differs,omitempty"`
	Unexplained bool   `json:"unexplained,omitempty"`

	Pass Pass `json:"pass,omitzero"`
}

// Pass is how far the background pass has come.
type Pass struct {
	// DueAt is when it may begin, and BeganAt when it did. Cursor is its place, which may contain a key.
	DueAt   int64         `json:"due_at,omitempty"`
	BeganAt int64         `json:"began_at,omitempty"`
	Cursor  string        `json:"cursor,omitempty"`
	Worked  time.Duration `json:"worked,omitempty"`
}

// State is what one member knows of the comparisons. The zero value is ready. A copy can be queried.
type State struct {
	saved  Saved
	copyID string // that it belongs to
	// replacedCopy is the copy before a rebuild, until the new one is known.
	replacedCopy string

	// These are from the last signals. The clock is in Unix milliseconds, and is 0 before the first.
	clock, since int64
	loader       string

	running  Job // zero if none is
	percent  int
	failed   string
	failures int           // in a row
	nextAt   time.Duration // the earliest start of a comparison for a doubt

	// examined is the last comparison of everything that found a difference. Found lists its differences,
	// and those proved since; the last of them at differsAt.
	examined  ticket
	found     []Difference
	differsAt time.Duration
	// quiet is the primary's newest bypass, and since when there was no other and no loader.
	quiet struct {
		serial    uint64
		since     time.Duration
		hasLasted bool // for [quietTime]
	}
	// bypassSeenAt is when the primary's present bypass was first reported, and replayedAt when this
	// replica last replicated.
	bypassSeenAt, replayedAt time.Duration
	unexplainedSince         time.Duration
	explained                bool
}

// View is what the keeper's machine knows of the group.
type View struct {
	Primary string
	Epoch   uint64 // of its promotion
	RunID   string // of its server
	// Term changes with the primary, and when an operator has given up writes.
	Term      string
	IsPrimary bool
	// Doubts are the primary's.
	Doubts dbstate.Doubts
	// Trusted says that the ledger trusts this node's copy.
	Trusted bool
	// Replicates says that this replica receives and replays the primary's log.
	Replicates bool
	// Ready says that this replica and the primary can be compared now.
	Ready bool
	// Background says that the background pass may run.
	Background bool
}

// Saved returns what the note must contain.
func (s *State) Saved() Saved { return s.saved }

// Restore takes the note of a copy. What this process knows of that copy is newer.
func (s *State) Restore(copyID string, saved Saved) {
	switch {
	case copyID == s.copyID || copyID == s.replacedCopy:
	case s.replacedCopy != "":
		s.copyID, s.replacedCopy = copyID, ""
	default:
		*s = State{saved: saved, copyID: copyID, running: s.running}
	}
}

// RecordRebuild forgets the old data. A copy of the primary's has all that the doubts from before its
// beginning were about. A backup may be older than any load that bypassed the log.
func (s *State) RecordRebuild(primary string, doubts dbstate.Doubts, fromBackup bool) {
	*s = State{saved: Saved{Serial: s.saved.Serial}, replacedCopy: s.copyID, running: s.running}
	if fromBackup {
		s.raise(&s.saved.Own.Missed)
	} else {
		s.saved.ClearedWith, s.saved.Cleared = primary, doubts.Newest()
	}
}

// manyFailures take some seconds, which is longer than a reload of the primary's daemon.
const manyFailures = 4

// Report returns what the other members must know.
func (s *State) Report(able bool) dbstate.Verification {
	return dbstate.Verification{
		Able: able, ClearedWith: s.saved.ClearedWith, Cleared: s.saved.Cleared, EqualAt: s.saved.EqualAt,
		Running: s.running != Job{}, Percent: s.percent, Failed: s.failed, KeepsFailing: s.failures >= manyFailures,
	}
}

// Differs names an object that is proved to differ from the primary's, or is "".
func (s *State) Differs() string { return s.saved.Differs }

// IsUnexplained reports whether an operator must decide which server is right.
func (s *State) IsUnexplained() bool { return s.saved.Unexplained }

// IsExplained reports whether causes on the primary explain all differences, and have ended.
func (s *State) IsExplained() bool { return s.explained }

// HasLoadEnded reports whether the primary has bypassed its log since this copy was last found equal,
// and has ceased to. It is false after a difference, which the load may not explain.
func (s *State) HasLoadEnded(v View) bool {
	bypass := v.Doubts.After(s.Report(true).ClearedFor(v.Primary)).Bypass
	return bypass.Serial != 0 && bypass.Serial <= s.quiet.serial && s.quiet.hasLasted && s.saved.Differs == ""
}

// MayExplainConflict reports whether a load that has ended explains why replay has stopped, as when a
// client changes a loaded row. That replica can't be compared any more. So it must have replicated
// until the load, and the load must explain whatever was found by then.
func (s *State) MayExplainConflict() bool {
	replayedUntilLoad := s.replayedAt != 0 && s.bypassSeenAt != 0 && s.replayedAt+explainTime >= s.bypassSeenAt
	return replayedUntilLoad && s.quiet.hasLasted && !s.saved.Unexplained && s.unexplainedSince == 0
}

// WasTrusted reports whether the ledger trusts this copy, or has ceased to under the present primary.
func (s *State) WasTrusted(v View) bool { return v.Trusted || s.saved.TrustedUnder == v.Term }

// seconds is the clock of this node's server.
func (s *State) seconds() int64 { return s.clock / 1000 }

// Package hold decides when a primary's answers to its clients are held back. A client's time-out
// can turn a commit that waits for the standby into a success. No such answer may leave the node
// while the standby may take over without that commit.
//
// While the standby receives a backlog, only the waiting clients are held (narrow.go). A
// [Screen] stops cancels that a poll would miss, and exempts replication (screen.go).
//
// The package is pure. It doesn't ask the server, and it doesn't touch the guard.
package hold

import (
	"slices"
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
)

const (
	// Every is how often the server is asked.
	Every = 125 * time.Millisecond
	// silence is how long a commit waits for a standby that confirms nothing. It is a little less
	// than two polls, so that jitter doesn't make it three.
	silence = 230 * time.Millisecond
	// longest is how long a commit waits for a standby that is behind, but makes progress. With
	// one poll before and one after, the hold still begins before a time-out of a second ends.
	longest = 600 * time.Millisecond
	// mostMarks bounds the memory of a wait that never ends.
	mostMarks = 32
)

// Sample is one answer of the server. The fields are explained at database.Progress.
type Sample struct {
	Waits              bool
	Waiting            bool
	Client             bool
	Written, Confirmed uint64
	Interrupted        bool

	Began   time.Duration    // of the poll
	Backlog *dbstate.Backlog // read before the fields above; nil if it wasn't
	Stream  dbstate.Stream   // the standby's among those of the backlog, or zero
	Census  *Census          // taken before the backlog; nil if it wasn't
}

// Ledger is what the ledger says of this node's server.
type Ledger int

// What the ledger can say.
const (
	Paired   Ledger = iota // another node may take over, or that isn't known
	Alone                  // this node writes, and no other may take over
	Detached               // nothing fails over
)

// Verdict says whether answers pass, and why.
type Verdict int

// The verdicts. Held holds all answers back, and Narrowed those of [Machine.Waiting].
const (
	Confirmed Verdict = iota
	NoStandby
	Held
	Narrowed
)

// Holds reports whether any answers are held back.
func (v Verdict) Holds() bool { return v >= Held }

func (v Verdict) String() string {
	return [...]string{
		"the synchronous standby has confirmed all commits",
		"commits are asynchronous now, and wait for no standby",
		"commits are waiting for the synchronous standby",
		"commits are waiting while the synchronous standby receives a large write",
	}[v]
}

// mark is a commit that was seen waiting. It stays until the standby has confirmed it, also when
// its wait has ended: a cancelled wait leaves no other trace.
type mark struct {
	at     time.Duration
	upTo   uint64
	client bool
	// clientAt is when a client was first seen waiting. It is after at where polls share a mark.
	clientAt time.Duration
}

// Machine remembers what the standby still owes. The zero value owes nothing.
type Machine struct {
	marks     []mark // oldest first
	confirmed uint64
	progress  time.Duration // when confirmed last grew
	held      bool
	overdue   bool          // at the last step
	recovered time.Duration // the first step after the last overdue one
	unmarked  bool          // answers are held for commits that no mark covers yet
	inherited bool          // the commits of an earlier process's hold are not confirmed yet
	behind    bool          // a mark has outlasted the last sample
	waiters   waiters
	transfer  transfer
}

// Inherited is a machine for answers that an earlier process held back. Nobody knows what they
// wait for, so the standby must confirm everything that is written by the first sample.
func Inherited() Machine { return Machine{held: true, overdue: true, unmarked: true, inherited: true} }

// Step takes the server's newest answer, or nil while it gives none.
func (m *Machine) Step(now time.Duration, ledger Ledger, s *Sample) Verdict {
	// The ledger's word alone isn't enough: a server that waits may be pairing, and this node may
	// not have heard yet that the ledger agreed.
	if ledger == Detached || ledger == Alone && s != nil && !s.Waits {
		*m = Machine{}
		return NoStandby
	}
	if s != nil {
		m.note(now, *s)
	}
	if m.overdue {
		m.recovered = now
	}
	switch m.overdue = m.unmarked || m.isOverdue(now); {
	case m.overdue:
		m.held = true
	case s != nil && m.caughtUp() && m.waiters.doubt == 0:
		m.held = false
	}
	if m.held && m.waiters.known(now) && m.transfer.Runs(now) && now-m.transfer.AdvancedAt < longest {
		return Narrowed
	}
	if m.held {
		return Held
	}
	return Confirmed
}

func (m *Machine) note(now time.Duration, s Sample) {
	s.Interrupted = s.Interrupted || m.unmarked
	m.waiters.note(now, s, m.watches())
	m.inherited = m.inherited && m.waiters.doubt != 0
	m.behind = slices.ContainsFunc(m.marks, func(k mark) bool { return k.upTo > s.Confirmed })
	m.transfer.note(now, s.Stream, m.behind, s.Confirmed > m.confirmed)
	if s.Confirmed > m.confirmed {
		m.progress = now
	}
	m.confirmed = s.Confirmed
	if s.Waiting || m.unmarked {
		m.marks = append(m.marks, mark{now, s.Written, s.Client || m.unmarked, now})
	}
	if len(m.marks) > mostMarks {
		m.mergeClosest()
	}
	m.unmarked = false
	m.marks = slices.DeleteFunc(m.marks, func(k mark) bool { return k.upTo <= s.Confirmed })
}

// mergeClosest joins the two marks that span the least time. A wait is overstated by that span at most.
func (m *Machine) mergeClosest() {
	best := 0
	for i := range len(m.marks) - 2 {
		if m.marks[i+2].at-m.marks[i].at < m.marks[best+2].at-m.marks[best].at {
			best = i
		}
	}
	k, next := &m.marks[best], m.marks[best+1]
	if k.upTo = max(k.upTo, next.upTo); !k.client {
		k.client, k.clientAt = next.client, next.clientAt
	}
	m.marks = slices.Delete(m.marks, best+1, best+2)
}

// watches reports whether answers are held, or may soon be.
func (m *Machine) watches() bool {
	return m.held || slices.ContainsFunc(m.marks, func(k mark) bool { return k.client })
}

// Waited is how long the standby has owed its oldest answer, and its oldest for a client's commit.
// A commit whose wait was cancelled still counts: its answer is held back.
func (m *Machine) Waited(now time.Duration) (owed, client time.Duration) {
	if len(m.marks) > 0 {
		owed = now - m.marks[0].at
	}
	if i := slices.IndexFunc(m.marks, func(k mark) bool { return k.client }); i >= 0 {
		client = now - m.marks[i].clientAt
	}
	return owed, client
}

// isOverdue reports whether a client's commit has waited too long. A heartbeat that waits stops
// no reads by itself, but it shows since when the standby is silent.
func (m *Machine) isOverdue(now time.Duration) bool {
	i := slices.IndexFunc(m.marks, func(k mark) bool { return k.client })
	return i >= 0 && (m.standbySilent(now) || now-m.marks[i].at >= longest)
}

// standbySilent reports whether the standby has owed an answer for too long, if only for a heartbeat.
func (m *Machine) standbySilent(now time.Duration) bool {
	return len(m.marks) > 0 && now-max(m.marks[0].at, m.progress) >= silence
}

// caughtUp reports whether the standby has everything written so far. Clients of the Unix
// socket may never pause: then it must have everything from well after it recovered.
func (m *Machine) caughtUp() bool {
	return len(m.marks) == 0 || m.marks[0].at >= m.recovered+silence
}

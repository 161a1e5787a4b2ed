// Package hold decides when a primary's answers to its clients are held back. A client's time-out
// can turn a commit that waits for the standby into a success. No such answer may leave the node
// while the standby may take over without that commit.
//
// While the standby receives a backlog, only the waiting clients are held (transfer.go,
// waiters.go). A [Screen] stops cancels that a poll would miss, and exempts replication.
//
// The package is pure. It doesn't ask the server, and it doesn't touch the guard.
package hold

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

const (
	// Every is how often the server is asked.
	Every = 125 * time.Millisecond
	// silenceLimit is how long a commit may wait for a standby that confirms nothing, before
	// replies are held. It is a little less than two polls, so that jitter doesn't make it three.
	silenceLimit = 230 * time.Millisecond
	// slowStandbyLimit is the same for a standby that is behind, but makes progress. With one poll
	// before and one after, the hold still begins before a timeout of a second ends.
	slowStandbyLimit = 600 * time.Millisecond
	// maxPendingCommits bounds the memory that a wait without an end can use.
	maxPendingCommits = 32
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
	MayFailOver Ledger = iota // another node may take over, or that isn't known
	Alone                     // this node writes, and no other may take over
	Detached                  // nothing fails over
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

// pendingCommit is a commit that a poll saw waiting for the standby. It stays until the standby has
// confirmed it, even if its wait has ended, because a cancelled wait leaves no other trace.
type pendingCommit struct {
	seenAt   time.Duration
	position uint64 // in the log; the standby must confirm it
	ofClient bool   // a client waits, and not only the heartbeat
	// clientSeenAt is when a client was first seen waiting. A merge can put it after seenAt.
	clientSeenAt time.Duration
}

func isOfClient(c pendingCommit) bool { return c.ofClient }

// Machine remembers the commits that the standby has yet to confirm. The zero value has none.
type Machine struct {
	pending           []pendingCommit // oldest first
	confirmedPosition uint64
	progressAt        time.Duration // when confirmedPosition last grew
	standbyIsBehind   bool          // the last sample showed an earlier sample's commit as unconfirmed

	held        bool
	overdue     bool          // a client's commit had waited too long at the last step
	recoveredAt time.Duration // of the first step after the last overdue one

	holdsUnknownCommits bool // replies are held for commits that pending doesn't list yet
	inherited           bool // the commits of an earlier process's hold are not confirmed yet

	waiters  waiterList
	transfer transferMeter
}

// Inherited is a machine for answers that an earlier process held back. Nobody knows what they
// wait for, so the standby must confirm everything that is written by the first sample.
func Inherited() Machine {
	return Machine{held: true, overdue: true, holdsUnknownCommits: true, inherited: true}
}

// Step takes the server's newest answer, or nil while it gives none.
func (m *Machine) Step(now time.Duration, ledger Ledger, s *Sample) Verdict {
	// The ledger's word isn't enough: a server that waits may be adding a standby, and this node
	// may not have heard yet that the ledger agreed.
	isAsynchronous := ledger == Alone && s != nil && !s.Waits
	if ledger == Detached || isAsynchronous {
		*m = Machine{}
		return NoStandby
	}
	if s != nil {
		m.recordSample(now, *s)
	}
	if m.overdue {
		m.recoveredAt = now
	}
	switch m.overdue = m.holdsUnknownCommits || m.isOverdue(now); {
	case m.overdue:
		m.held = true
	case s != nil && m.standbyHasCaughtUp() && m.waiters.cancelledUpTo == 0:
		m.held = false
	}
	transferAdvances := m.transfer.Runs(now) && now-m.transfer.AdvancedAt < slowStandbyLimit
	if m.held && m.waiters.coversAllWaiters(now) && transferAdvances {
		return Narrowed
	}
	if m.held {
		return Held
	}
	return Confirmed
}

func (m *Machine) recordSample(now time.Duration, s Sample) {
	s.Interrupted = s.Interrupted || m.holdsUnknownCommits
	m.waiters.recordSample(now, s, m.holdsOrMayHold())
	m.inherited = m.inherited && m.waiters.cancelledUpTo != 0
	m.standbyIsBehind = slices.ContainsFunc(m.pending, func(c pendingCommit) bool { return c.position > s.Confirmed })
	m.transfer.recordStream(now, s.Stream, m.standbyIsBehind, s.Confirmed > m.confirmedPosition)
	if s.Confirmed > m.confirmedPosition {
		m.progressAt = now
	}
	m.confirmedPosition = s.Confirmed
	if s.Waiting || m.holdsUnknownCommits {
		m.pending = append(m.pending, pendingCommit{now, s.Written, s.Client || m.holdsUnknownCommits, now})
	}
	if len(m.pending) > maxPendingCommits {
		m.mergeClosestCommits()
	}
	m.holdsUnknownCommits = false
	m.pending = slices.DeleteFunc(m.pending, func(c pendingCommit) bool { return c.position <= s.Confirmed })
}

// mergeClosestCommits joins the two pending commits that span the least time. A wait is then
// overstated by that span at most.
func (m *Machine) mergeClosestCommits() {
	best := 0
	for i := range len(m.pending) - 2 {
		if m.pending[i+2].seenAt-m.pending[i].seenAt < m.pending[best+2].seenAt-m.pending[best].seenAt {
			best = i
		}
	}
	c, next := &m.pending[best], m.pending[best+1]
	if c.position = max(c.position, next.position); !c.ofClient {
		c.ofClient, c.clientSeenAt = next.ofClient, next.clientSeenAt
	}
	m.pending = slices.Delete(m.pending, best+1, best+2)
}

// holdsOrMayHold reports whether replies are held, or a client's commit is pending.
func (m *Machine) holdsOrMayHold() bool {
	return m.held || slices.ContainsFunc(m.pending, isOfClient)
}

// Waited is how long the standby has owed its oldest answer, and its oldest for a client's commit.
// A commit whose wait was cancelled still counts: its answer is held back.
func (m *Machine) Waited(now time.Duration) (owed, client time.Duration) {
	if len(m.pending) > 0 {
		owed = now - m.pending[0].seenAt
	}
	if i := slices.IndexFunc(m.pending, isOfClient); i >= 0 {
		client = now - m.pending[i].clientSeenAt
	}
	return owed, client
}

// isOverdue reports whether a client's commit has waited too long. A heartbeat that waits stops
// no reads by itself, but it shows since when the standby is silent.
func (m *Machine) isOverdue(now time.Duration) bool {
	i := slices.IndexFunc(m.pending, isOfClient)
	return i >= 0 && (m.standbyIsSilent(now) || now-m.pending[i].seenAt >= slowStandbyLimit)
}

// standbyIsSilent reports whether the standby has confirmed nothing for too long while a commit is
// pending. A heartbeat counts as a commit.
func (m *Machine) standbyIsSilent(now time.Duration) bool {
	return len(m.pending) > 0 && now-max(m.pending[0].seenAt, m.progressAt) >= silenceLimit
}

// standbyHasCaughtUp reports whether the standby has everything written so far. Clients of the Unix
// socket may never pause. It is then enough that the standby has every commit until well after it
// recovered.
func (m *Machine) standbyHasCaughtUp() bool {
	return len(m.pending) == 0 || m.pending[0].seenAt >= m.recoveredAt+silenceLimit
}

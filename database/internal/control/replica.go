package control

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// reconnectTime is how long a server may try to reconnect before replication is set up again.
const reconnectTime = 3 * time.Second

// Reading says which of the primary's heartbeats a replica has.
type Reading struct {
	Applied  dbstate.Heartbeat
	Received uint64
	Err      error
}

// replicaState is what the machine remembers while the server follows another.
type replicaState struct {
	Reading
	appliedAt          time.Duration // when Applied was first read
	appliedAtIsUnknown bool          // the check before that read none, so Applied may be old
	advancedAt         time.Duration // when the server last received or applied anything
	stuckSince         time.Duration // since when it has had something to replay, and has not moved
	primaryDownSince   time.Duration // since when it is disconnected from a primary that is down
	blockedAt          time.Duration // when a check last found replay blocked
	followEnablesAcks  bool          // the running Follow makes it acknowledge
	pausedSince        time.Duration // since when replay is paused at pausedPosition
	pausedPosition     string
	awaitsDelayIn      uint64 // the epoch in which the last Follow ended with [AwaitsDelay], or 0
	copyState
}

// copyState is the part of [replicaState] that belongs to one copy of the data, and ends with a
// rebuild.
type copyState struct {
	interruptedSince time.Duration
	comparison       comparison
	tables           tableDifference

	// These outlast the process: see [Findings].
	errant        Outcome
	onlyCopy      onlyCopyFinding
	matchedTables int
}

// chooseAsReplica leaves working replication alone: a server may forget what it has received when
// its receiver is started again.
func (m *Machine) chooseAsReplica(now time.Duration) (Step, string) {
	g, s := m.ledger, m.server
	primary, known := g.findMember(g.Data.Primary)
	follows := s.Source.IsValid() && s.Source == primary.Address
	// An incomplete check may lack the source. The former primary is known to have none.
	sourceUnknown := !s.Source.IsValid() && s.Unsure != "" && g.Data.Former != g.Self
	isInterrupted := sourceUnknown || follows && !(s.Connected && s.Applying)
	interruptedFor := trackDuration(&m.replica.interruptedSince, now, isInterrupted)
	// A standby that has restarted can't take over, so it has nothing to lose, and commits wait for it.
	restarted := g.isStandby() && s.RunID != "" && s.RunID != g.Data.RunID
	isWorkingStandby := follows && s.Connected && s.Acknowledges && g.isStandby()
	primaryIsPresent := primary.Alive || primary.Promised && (restarted || isWorkingStandby)
	switch {
	case !known:
		return noStep, g.Data.Primary + " was the last primary, but isn't in this node's configuration"
	case m.mustUnblockReplay(now):
		return Unblock, "replay is blocked, and the database server of " + primary.Node + " is down"
	case !g.Holds || !primaryIsPresent || g.serverOf(primary.Node).Lacks != "":
		return noStep, "waiting for " + primary.Node + ", the last primary, to be available again, or for a failover"
	case m.ReplicatesOnlyIfVouched():
		return noStep, "the data were replaced or restored, and stay as they are until db rebuild, db init or db accept-loss"
	case sourceUnknown && interruptedFor < reconnectTime:
		return noStep, s.Unsure
	case !follows:
		return Follow, "not replicating from " + primary.Node
	case !s.Acknowledges && m.ShouldAcknowledge():
		return Follow, "this replica is to become the synchronous standby of " + primary.Node
	case s.Acknowledges && !m.ShouldAcknowledge():
		return Follow, "this node becomes an asynchronous replica, because it is not the synchronous standby"
	case s.Connected && m.leavesReplayPaused(now):
		return noStep, "replay was stopped, perhaps by a dump; solevip resumes it after " + proof.PauseTime.String()
	case m.mustCompare():
		return Follow, "this replica has not been compared with " + primary.Node + " since the last promotion"
	case interruptedFor < reconnectTime:
		return noStep, "replicating from " + primary.Node
	case g.isStandby() && g.serverOf(primary.Node).Ails():
		return noStep, "no action, because " + primary.Node + " accepts no writes and a failover may follow"
	case g.isStandby() && primary.Outdated && !restarted:
		return noStep, "no action until " + primary.Node + " reports its database state"
	case m.awaitsDelay():
		return Follow, "this delayed replica connects to " + primary.Node + " when it has replayed what it has"
	case s.Connected && s.Replay.Blocked != "":
		return Follow, s.Replay.Blocked + "; solevip keeps trying to resume it"
	}
	return Follow, fmt.Sprintf("replication has been interrupted for %v", interruptedFor.Round(time.Second))
}

// leavesReplayPaused reports whether a pause of replay may go on. It ends early when the standby is
// about to take over.
func (m *Machine) leavesReplayPaused(now time.Duration) bool {
	g := m.ledger
	primary, _ := g.findMember(g.Data.Primary)
	side := g.serverOf(primary.Node)
	needed := g.isStandby() && (g.Wanted == g.Self || primary.OutOfService || side.Leaves() || side.Ails())
	return m.server.Replay.Paused && now-m.replica.pausedSince < proof.PauseTime && !needed
}

// mustTakeNewName reports whether this standby only has to take the new name that an eviction gave
// it. Commits wait until it does, so maintenance must not delay that.
func (m *Machine) mustTakeNewName() bool {
	s := m.server
	return s.Renamed && s.Connected && m.ledger.isStandby() && s.Source == m.Primary().Address
}

// ShouldAcknowledge reports whether this replica is the one to acknowledge commits. That is the
// ledger's standby, even a silent one: it would lack what another replica acknowledged. Without a
// standby it is the primary's nominee, and a former standby goes on until that has taken over. Without
// a nominee it is the first member with a trusted copy and a running server, preferably a healthy one.
func (m *Machine) ShouldAcknowledge() bool {
	g, fallback := m.ledger, ""
	if g.Data.Standby != "" {
		return g.isStandby()
	}
	if nominee, s := g.serverOf(g.Data.Primary).Nominee, m.server; nominee != "" {
		self, _ := g.findMember(g.Self)
		stillAcknowledges := s.Acknowledges && s.Connected && s.Source == m.Primary().Address
		return nominee == g.Self && !self.Async || stillAcknowledges
	}
	// The previous primary comes first, because a switchover waits for it.
	prefersPrevious := g.Data.Clean && g.hasThirdMember()
	previous := slices.DeleteFunc(slices.Clone(g.Members), func(o dbstate.Member) bool {
		return o.Node != g.Data.Former || !prefersPrevious
	})
	for _, member := range append(previous, g.Members...) {
		s, self := g.serverOf(member.Node), member.Node == g.Self
		if self {
			s.Trusted = g.Data.Trusts(g.Self, m.server.Copy)
		}
		isDown := !self && (!member.Alive || member.RunID == "")
		isLeaving := (member.OutOfService || s.Leaves()) && g.hasThirdMember()
		switch {
		case member.Node == g.Data.Primary || member.Async || !s.Trusted || isDown:
		case s.Breaks == "" && s.FullDisk == "" && !isLeaving:
			return self
		case fallback == "":
			fallback = member.Node
		}
	}
	return fallback == g.Self
}

// Errant returns the error of the last comparison if that found errant transactions, or nil.
func (m *Machine) Errant() error { return m.replica.errant.Err }

// recordReading takes the state of replay and the heartbeats that a check has read.
func (r *replicaState) recordReading(now time.Duration, s dbstate.State, reading Reading) {
	if s.Replay.Blocked != "" {
		r.blockedAt = now
	}
	if s.Position != r.pausedPosition { // replay has run since the last check, so this is another pause
		r.pausedSince, r.pausedPosition = 0, s.Position
	}
	trackDuration(&r.pausedSince, now, s.Replay.Paused)
	if r.Err = reading.Err; reading.Err != nil {
		return
	}
	if reading.Applied != r.Applied {
		r.appliedAt, r.appliedAtIsUnknown = now, r.Applied.Number == 0
	}
	if reading.Applied.Data == r.Applied.Data && reading.Applied.Number >= r.Applied.Number {
		reading.Received = max(reading.Received, r.Received) // the primary's newest may be on its way
	}
	r.Reading = reading
}

// isReplayAdvancing reports whether replay had applied a new heartbeat shortly before a check.
func (r *replicaState) isReplayAdvancing(checked time.Duration) bool {
	// Several heartbeats that wait behind one of unknown age prove nothing.
	mayStand := r.appliedAtIsUnknown && r.Received >= r.Applied.Number+uint64(proof.Standstill/proof.Every)
	return !mayStand && isRecent(r.appliedAt, checked, proof.Standstill-proof.Every/2) // checks come a second apart
}

// Volunteers reports whether the [Follow] that was chosen last makes this replica acknowledge.
func (m *Machine) Volunteers() bool { return m.replica.followEnablesAcks }

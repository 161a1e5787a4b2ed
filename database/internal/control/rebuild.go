package control

import (
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// When is a replica rebuilt without an operator?
//
//  1. It is at a dead end, which a driver reports only after it has saved or ruled out the commits
//     that no other member has. Or its data differ, and a cause on the primary explains that.
//  2. Its data may be replaced: see [Machine.MayRebuild].
//  3. No old copy of an earlier automatic rebuild is kept. Each rebuild keeps one, and none is deleted.
//  4. The primary is healthy, and no disk is known to lack room. The step measures the room exactly.
//  5. No other member is being rebuilt. Each claims its turn in its report, and begins only when the
//     ledger shows that claim and no other. Of two claims, that of the later member is withdrawn.
//  6. The pause after the last attempt has passed.

// A rebuild is heavy work for the primary, so the pause between attempts grows to an hour.
const (
	minRebuildPause = 10 * time.Second
	maxRebuildPause = time.Hour
)

// rebuildCause is why a replica can't continue with its data, in words for people, or "".
type rebuildCause string

const (
	rewindInterrupted rebuildCause = "a rewind was interrupted"
	aheadOfPrimary    rebuildCause = "a previous primary sent it commits that were never acknowledged"
	logMissing        rebuildCause = "the primary no longer has the log that it needs"
	dataDiffer        rebuildCause = "a load or an ALTER TABLE on the primary has left it with other data"
)

// rebuildState is what the machine remembers for automatic rebuilds.
type rebuildState struct {
	followFailure   followFailure
	lastFailover    lastFailover
	claimed         bool         // it is this member's turn, or about to be
	runningCause    rebuildCause // from the choice of the step to its end
	failureNotified bool
	notice          dbstate.Notice

	nextAttemptAt, pause time.Duration // both are 0 once the replica has replicated
}

// followFailure is the cause for a rebuild that the last [Follow] found. It only counts for that
// primary and that copy.
type followFailure struct {
	cause           rebuildCause
	primary, copyID string
}

// lastFailover is how the primary took over as a standby. A ledger before version 6 forgets that when
// the previous primary is back, which may be before this node has compared its data.
type lastFailover struct {
	primary      string
	previous     netip.AddrPort
	forkPosition string
}

func (f *lastFailover) updateFromLedger(g ledgerView) {
	switch previous, known := g.findMember(g.Data.Former); {
	case g.Data.Clean && known:
		*f = lastFailover{g.Data.Primary, previous.Address, g.Data.Position}
	case g.Data.Primary != f.primary:
		*f = lastFailover{}
	}
}

// Forks returns the positions at which standbys took over from the server that this replica still
// follows, newest first. Errant transactions may be the last that it sent before one of them.
func (m *Machine) Forks() (positions []string) {
	if f := m.rebuild.lastFailover; f.forkPosition != "" && f.previous == m.server.Source {
		positions = append(positions, f.forkPosition)
	}
	for _, p := range m.ledger.Data.PastPromotions() {
		if previous, known := m.ledger.findMember(p.Previous); known && previous.Address == m.server.Source {
			positions = append(positions, p.Position)
		}
	}
	return slices.Compact(positions)
}

// whyNeedsRebuild says why this replica can't continue with its data, or "".
func (m *Machine) whyNeedsRebuild() rebuildCause {
	switch s, r := m.server, m.rebuild.followFailure; {
	case m.WhyNotReplica() != nil:
		return ""
	case m.rebuild.runningCause != "": // the files change meanwhile
		return m.rebuild.runningCause
	case s.Rebuild.RewindInterrupted || m.RewindLostItsSource():
		return rewindInterrupted
	case s.Up && (m.verification.IsExplained() || s.Replay.Conflict && m.verification.MayExplainConflict()):
		return dataDiffer
	case s.Up && !m.isReplicating() && r.primary == m.ledger.Data.Primary && r.copyID == s.Copy:
		return r.cause
	}
	return ""
}

// rewoundWaitLimit is how long a rewound server may wait for the log of a previous primary. After a
// switchover that one still sends it.
const rewoundWaitLimit = 30 * time.Second

// RewindLostItsSource reports whether the primary changed before a rewound server became consistent.
func (m *Machine) RewindLostItsSource() bool {
	s, source := m.server, m.server.Rebuild.AwaitsLogFrom
	return !s.Up && source.IsValid() && source != m.Primary().Address && s.checkedAt-s.downSince >= rewoundWaitLimit
}

// isReplicating reports whether the server receives and replays the primary's log. It is false with
// errant transactions, because a receiver can connect in spite of them.
func (m *Machine) isReplicating() bool {
	return m.server.Connected && m.server.Applying && m.server.Source == m.Primary().Address && m.Errant() == nil
}

// MayRebuild reports whether this node's copy may be replaced from a primary without an operator. The
// standby may have the only copy of acknowledged writes, and an untrusted copy may have anything.
func (m *Machine) MayRebuild(primary, copyID string) bool {
	return m.ledger.Data.Primary == primary && m.whyKeepData(copyID) == ""
}

func (m *Machine) whyKeepData(copyID string) string {
	switch g := m.ledger; {
	case g.Data.IsDetached():
		return "the database is detached"
	case m.mayBeOnlyCopy():
		return "the replica may have the only complete copy"
	case m.verification.Doubts().Bypass.Serial != 0:
		return "the replica may have writes that are in no binary log"
	case m.trust.findingsFile.readErr != nil:
		return "the findings about the data can't be read (" + m.trust.findingsFile.readErr.Error() + ")"
	case !g.Data.Trusts(g.Self, copyID) && !m.lostTrustByLoad() || m.server.Recovery != "":
		return "the data were restored, or are not known to be complete"
	case g.isStandby():
		return "the replica is the synchronous standby"
	case m.server.stop.Ordered:
		return "an operator has stopped the server"
	case g.Maintenance:
		return "a maintenance is on"
	case m.WhyNoCopy() != nil:
		return "no copy of " + g.Data.Primary + " could be trusted now"
	}
	return ""
}

// lostTrustByLoad reports whether the primary's own writes explain why the ledger distrusts this copy.
// After a dump that sets gtid_purged, the replica can't follow, so no comparison can show that.
func (m *Machine) lostTrustByLoad() bool {
	v := m.viewForVerification()
	cause := m.whyNeedsRebuild()
	isExplained := m.verification.IsExplained() || cause == dataDiffer && m.verification.MayExplainConflict()
	return (isExplained || cause == logMissing && m.verification.HasLoadEnded(v)) && m.verification.WasTrusted(v)
}

// whyNoRebuild says what prevents an automatic rebuild, apart from the pause and other members'
// claims. The first match wins, and the reasons that need an operator come first.
func (m *Machine) whyNoRebuild() string {
	g, s := m.ledger, m.server
	primary := g.serverOf(g.Data.Primary)
	member, _ := g.findMember(primary.Node)
	primaryIsReachable := !g.CutOff && g.Holds && member.Alive && primary.Fresh
	findingsAreUnread := s.Copy != "" && s.Copy != m.trust.findingsFile.copyID
	switch keep := m.whyKeepData(s.Copy); {
	case !m.Rebuilds:
		return "this node can't fetch copies from other nodes"
	case m.whyNeedsRebuild() == logMissing && !m.RebuildOnMissingLog:
		return "database.rebuild_on_missing_log is off"
	case s.Rebuild.KeptCopy != "":
		return "the old data of an earlier automatic rebuild must first be deleted (" + s.Rebuild.KeptCopy + ")"
	case keep != "":
		return keep
	case s.FullDisk != "":
		return "the disk of " + s.FullDisk + " is full"
	case primary.FullDisk != "" || primary.NoRoomToSend:
		return primary.Node + " has no room to make a copy"
	case !primaryIsReachable || primary.Ails() || primary.Leaves():
		return "the primary " + primary.Node + " is not known to be healthy"
	case m.awaitsTableCount() || findingsAreUnread:
		return "the check of the data has not finished"
	}
	return ""
}

// otherReplicas are the sides of the running members that are neither this one nor the primary.
// Earlier says how many of them come before this one.
func (g ledgerView) otherReplicas() (sides []proof.Side, earlier int) {
	for _, member := range g.Members {
		switch {
		case member.Node == g.Self:
			earlier = len(sides)
		case member.Alive && member.Node != g.Data.Primary:
			sides = append(sides, g.serverOf(member.Node))
		}
	}
	return sides, earlier
}

func claimsRebuild(s proof.Side) bool { return s.ClaimsRebuild }

// considerRebuild makes or withdraws the claim. A dead end that Follow has found counts only directly
// after such a step, so that each attempt has a new comparison with the primary.
func (m *Machine) considerRebuild(now time.Duration) {
	r := &m.rebuild
	r.lastFailover.updateFromLedger(m.ledger)
	if m.isReplicating() && m.verification.Differs() == "" {
		r.nextAttemptAt, r.pause, r.failureNotified = 0, 0, false
	}
	cause := m.whyNeedsRebuild()
	proved := cause == rewindInterrupted || cause == dataDiffer || cause != "" && m.steps.last == Follow
	if !proved || now < r.nextAttemptAt || m.whyNoRebuild() != "" {
		r.claimed = false
		return
	}
	rivals, earlier := m.ledger.otherReplicas()
	if r.claimed {
		rivals = rivals[:earlier]
	}
	r.claimed = !slices.ContainsFunc(rivals, claimsRebuild)
}

func (m *Machine) rebuildMayBegin() bool {
	if !m.rebuild.claimed {
		return false
	}
	others, _ := m.ledger.otherReplicas()
	busy := func(s proof.Side) bool { return s.ClaimsRebuild || s.Replication != nil && s.Replication.Rebuilding }
	ledgerShowsClaim := m.ledger.serverOf(m.ledger.Self).ClaimsRebuild
	return len(others) == 0 || ledgerShowsClaim && !slices.ContainsFunc(others, busy)
}

// beginRebuild records the cause of the rebuild that begins. It notifies only of the first attempt.
func (m *Machine) beginRebuild() {
	if m.rebuild.runningCause = m.whyNeedsRebuild(); m.rebuild.pause == 0 {
		from := m.ledger.Data.Primary
		m.notifyOfRebuild(dbstate.RebuildStarted,
			"is being rebuilt automatically from "+from+", because "+string(m.whyNeedsRebuild()))
	}
}

// recordStepForRebuild takes the end of a [Follow] or a [Rebuild]. It notifies only of the first
// failure.
func (m *Machine) recordStepForRebuild(now time.Duration, e StepEnded) {
	r := &m.rebuild
	switch e.Step {
	case Follow:
		causes := map[Cause]rebuildCause{UnacknowledgedTail: aheadOfPrimary, LogMissing: logMissing}
		r.followFailure = followFailure{causes[e.Cause], m.steps.primary, m.server.copyID}
	case Rebuild:
		if e.Err == nil {
			m.notifyOfRebuild(dbstate.RebuildDone,
				"was rebuilt automatically; no further automatic rebuild begins there "+
					"until you delete the old data, which solevip db status "+m.Group+" lists on that node")
		} else if !r.failureNotified && e.Cause != Cancelled {
			r.failureNotified = true
			m.notifyOfRebuild(dbstate.RebuildFailed,
				"could not be rebuilt automatically, and solevip will try again: "+e.Err.Error())
		}
		r.pause = min(max(2*r.pause, minRebuildPause), maxRebuildPause)
		r.nextAttemptAt, r.claimed, r.runningCause = now+r.pause, false, ""
	}
}

// notifyOfRebuild sets the notice for the operator. The predicate completes a sentence whose
// subject is the replica.
func (m *Machine) notifyOfRebuild(outcome dbstate.RebuildOutcome, predicate string) {
	text := "the replica of " + m.Group + " on " + m.ledger.Self + " " + predicate
	m.rebuild.notice = dbstate.Notice{Number: m.rebuild.notice.Number + 1, Outcome: outcome, Text: text}
	m.emit(Notify{})
}

// addRebuildProblem adds the problem of a replica that needs a rebuild. It replaces the problem of
// a server that is down, which it explains.
func (m *Machine) addRebuildProblem(problems []dbstate.Problem) []dbstate.Problem {
	cause := m.whyNeedsRebuild()
	if cause == "" || m.trust.primaryLacksData || m.mayBeOnlyCopy() {
		return problems
	}
	p := dbstate.Problem{Code: problem.NeedsRebuild, Text: "the replica needs a rebuild, because " + string(cause), Warns: true}
	switch why := m.whyNoRebuild(); {
	case m.rebuild.runningCause != "" || why == "" && m.rebuild.pause == 0:
		p.Remedy = "wait: solevip rebuilds it automatically"
	case why == "":
		p.Remedy, p.Verb = "solevip tries another automatic rebuild after a pause; to rebuild it now", "rebuild"
	default:
		p.Remedy, p.Verb = "no automatic rebuild begins, because "+why+"; to rebuild it now", "rebuild"
	}
	problems = slices.DeleteFunc(problems, func(p dbstate.Problem) bool { return p.Code == problem.ServerDown })
	return slices.Insert(problems, 0, dbstate.ForGroup(p, m.Group))
}

// MayRewind names the running members that may be reading from this primary for a rewind.
func (m *Machine) MayRewind() (nodes []string) {
	others, _ := m.ledger.otherReplicas()
	for _, s := range others {
		if s.Node != m.ledger.Data.Standby {
			nodes = append(nodes, s.Node)
		}
	}
	return nodes
}

package control

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/syncset"
	"github.com/solevip/solevip/database/proof"
)

// When is the synchronous standby dropped?
//
// The ledger drops it first, so that it can no longer take over. Only then do commits stop waiting.
// So no standby is dropped without a quorum. With alone_after: never, commits keep waiting after a
// drop, until a standby is added. The primary drops it, also during maintenance:
//
//  1. At once, when it may lack an acknowledged commit ([proof.Broken]). That is when commits don't
//     wait, a setting on either server is unsafe, writes bypassed the log, its copy isn't trusted,
//     or it hasn't received the last heartbeats. A switchover checks this once more.
//  2. Likewise when another replica acknowledges and can't be evicted, or has taken its place. On
//     MySQL, also when it hasn't confirmed such a replica's commits within [syncset.ConfirmLimit].
//  3. After alone_after, when it doesn't acknowledge ([proof.Silent]). It is kept if alone_after
//     is "never", if the primary's disks take no writes, or if a stalled primary may fail over to it.
//     One that is receiving a backlog is not silent: see [Machine.standbyIsReceivingBacklog].
//  4. When adding it again fails, as after its restart. It stays with alone_after: never.
//  5. At once, when it announces an orderly stop. It acknowledges until commits no longer wait for it,
//     so clients don't pause. The exceptions of case 3 apply.
//
// Where a third member can take its place, commits keep waiting for that one (replace.go). After a
// promotion they wait for the first standby (follower.go).
//
// The ledger also forgets the standby with each promotion, db detach, db accept-loss and import, and
// when the standby itself reports missed writes or a new copy. Lag in replay alone never does.
// In failsafe mode, cases 1 and 2 demote the primary instead.

// standbyState is what a primary remembers of its synchronous standby.
type standbyState struct {
	silentSince   time.Duration
	mayLackWrites bool // as of the last check of the writable server
	commitWait    waitEstimate
}

// chooseAsPrimary keeps a synchronous standby for as long as there is one. The first match wins.
func (m *Machine) chooseAsPrimary(now time.Duration, own proof.Facts) (Step, string) {
	g, s, hasStandby := m.ledger, m.server, m.ledger.Data.Standby != ""
	var verdict proof.Verdict
	if hasStandby {
		verdict = proof.Judge(g.combineReports(own, g.Data.Standby))
	}
	silent, ownFault := verdict.Level == proof.Silent, m.isStalledLocally(now)
	silentFor := m.measureSilence(now, silent && !ownFault)
	whyReplace := m.nominateStandby(now, own, verdict, silentFor)
	m.updateFollowerWait(now)
	seeking, waits := m.isSeekingStandby(), m.WaitsForStandby(now) > 0
	candidate, acknowledges := m.Candidate()
	whyNoStandby := "no replica is ready to become one"
	if acknowledges {
		whyNoStandby = g.whyNotStandby(own, candidate)
	}
	candidateIsReady := whyNoStandby == ""
	candidateIsRecorded := g.Data.Standby == candidate.Node && g.Data.RunID == candidate.RunID
	nomineeIsReported := g.serverOf(g.Self).Nominee == m.Nominee()
	searchTimedOut := seeking && !waits
	mustWaitButDoesNot := !hasStandby && !s.Waits && m.Never
	onlySettingIsLate := m.followerWait.settingIsLate && candidateIsReady
	switch {
	case !s.Writable && g.CutOff:
		return noStep, "the server is read-only, and will be promoted once there is a quorum"
	case !s.Writable:
		return PromoteAgain, "the primary was made read-only, or has restarted"
	case !g.isPrimary() || g.Data.Epoch != g.Epoch:
		return PromoteAgain, "the ledger doesn't list this node as the primary yet"
	case whyReplace != "" && (verdict.Level == proof.Broken || nomineeIsReported):
		// The report comes first. It shows that the ledger works, and keeps the standby acknowledging.
		if silent || m.replies.Owed >= replaceAfter {
			m.replacement.slowStandby = timedNode{g.Data.Standby, now}
		}
		return ReplaceStandby, whyReplace
	case whyReplace != "" && m.WaitsForNominee(now) > 0:
		return noStep, m.Nominee() + " is about to become the synchronous standby, because " + whyReplace
	case verdict.Level == proof.Broken:
		return DropStandby, verdict.Why
	case hasStandby && ownFault:
		return noStep, "commits hang on the primary itself, so " + g.Data.Standby + " stays the synchronous standby"
	case m.StandbyLeaves():
		return DropStandby, g.whyStandbyLeaves()
	case silent && g.CutOff: // the ledger could accept the command long after its reason has passed
		return noStep, verdict.Why + "; the primary can't switch to asynchronous commits without a quorum"
	case silent && !m.Never && silentFor >= m.AloneAfter:
		return DropStandby, fmt.Sprintf("%s has not acknowledged commits for %v", g.Data.Standby, silentFor.Round(100*time.Millisecond))
	case m.hasPendingProposal() && (g.CutOff || now-m.replacement.addedAt < CheckEvery):
		return noStep, "waiting for the ledger to record the synchronous standby"
	case m.hasPendingProposal():
		return DropStandby, "the ledger has not confirmed the synchronous standby"
	case searchTimedOut && !m.Never && !g.CutOff && !onlySettingIsLate:
		return DropStandby, "no other member has become the synchronous standby in time"
	case searchTimedOut && m.mayStopWaitingWithoutQuorum() && !m.CommitsEnd(now):
		return DisableSync, "no other member has become the synchronous standby in time"
	case silent || m.steps.isBackingOff(now) && !seeking:
		return noStep, verdict.Why
	case mustWaitButDoesNot && (m.steps.last != EnableSync || !candidateIsReady): // AddStandby enables it, too
		return EnableSync, "commits are asynchronous, which the configuration forbids (alone_after: never)"
	case candidateIsReady && !candidateIsRecorded:
		if !hasStandby && m.Nominee() == "" && g.hasThirdMember() { // or it could give way to another volunteer
			m.replacement.nominee = timedNode{candidate.Node, now}
		}
		return AddStandby, candidate.Node + " is connected and replicating"
	case seeking && waits && m.Nominee() != "":
		return noStep, m.Nominee() + " is becoming the synchronous standby"
	case seeking && waits:
		return noStep, "commits wait until another member has become the synchronous standby"
	case !hasStandby && s.Waits && !m.Never && !g.CutOff:
		return DropStandby, "commits are waiting, but there is no synchronous standby"
	case !hasStandby && s.Waits:
		return noStep, "commits wait, because there is no synchronous standby: " + whyNoStandby
	case !hasStandby:
		return noStep, "commits are asynchronous, because there is no synchronous standby: " + whyNoStandby
	case !verdict.Whole():
		return noStep, verdict.Why
	}
	return noStep, g.Data.Standby + " is the synchronous standby"
}

// measureSilence returns how long the standby has not acknowledged. The time that commits waited
// before a check showed that counts too, but two more checks must show it.
func (m *Machine) measureSilence(now time.Duration, silent bool) time.Duration {
	if silent && m.standby.silentSince == 0 {
		m.standby.silentSince = now - max(min(m.replies.Owed, maxCheckAge, m.AloneAfter-2*CheckEvery), 0)
	}
	if silent && m.hasHeldRepliesTooLong(now) {
		m.standby.silentSince = min(m.standby.silentSince, m.replies.HeldAt)
	}
	return trackDuration(&m.standby.silentSince, now, silent)
}

// isStalledLocally reports whether the primary could not write without its standby either. A disk
// that hangs also stops what is sent to the standby.
func (m *Machine) isStalledLocally(now time.Duration) bool {
	c := m.stall.cause
	mayFailOver := !m.ledger.Maintenance && m.ledger.standbyCanServeSoon()
	return c.isLocal() && !m.stall.hasRecentCommit(now) && (c == stalledByStorage || mayFailOver)
}

// StandbyLeaves reports whether the standby has announced a stop, and this primary can go on without it.
func (m *Machine) StandbyLeaves() bool {
	g := m.ledger
	return g.hasStandby() && g.whyStandbyLeaves() != "" && !m.Never && !g.CutOff
}

// whyStandbyLeaves says why an operator wants the standby to give up its role, or "".
func (g ledgerView) whyStandbyLeaves() string {
	switch standby, _ := g.findMember(g.Data.Standby); {
	case standby.Async:
		return standby.Node + " is configured as asynchronous"
	case g.serverOf(standby.Node).Leaves():
		return "the database server of " + standby.Node + " is being stopped"
	}
	return ""
}

// AwaitsDrop reports whether commits wait for this replica, and an announced stop would end that.
func (m *Machine) AwaitsDrop() bool {
	g := m.ledger
	primary := g.serverOf(g.Data.Primary)
	waits := g.isStandby() || g.Data.Standby == "" && primary.Waits
	canDoWithout := !m.Never || primary.Spare != "" || primary.Nominee != ""
	return waits && primary.Writable && g.Holds && canDoWithout && !g.CutOff
}

// MustTakeOver reports whether this standby may have the only copy of acknowledged commits that is left.
func (m *Machine) MustTakeOver() bool {
	g := m.ledger
	primary, _ := g.findMember(g.Data.Primary)
	return g.isStandby() && (!g.Holds || !primary.Alive || g.serverOf(primary.Node).Ails())
}

// DropNeedsDiskTest reports whether the primary's disks must take a write before the standby is
// dropped. One that may lack writes is dropped whatever they do.
func (m *Machine) DropNeedsDiskTest() bool {
	return !m.standby.mayLackWrites && m.ledger.hasIntactStandby()
}

// DropNeedsVerifiedData reports whether somebody may have started the server writable with older
// data. The standby would then have the only complete copy.
func (m *Machine) DropNeedsVerifiedData() bool {
	return !(m.server.Waits && m.SameServer(m.server.State))
}

// DropsAfterFailedAdd reports whether the wait that a failed [AddStandby] may have set is removed.
func (m *Machine) DropsAfterFailedAdd(cause Cause) bool {
	return !m.Never && !(cause == NotInForce && m.ledger.Data.Standby == "")
}

// Breach says why the standby must be dropped at once, or "". With gap, no other copy stays trusted.
func (m *Machine) Breach(now time.Duration) (why string, gap bool) {
	if !m.isActivePrimary() || !m.ledger.hasStandby() {
		return "", false
	}
	g, own := m.ledger, m.collectFacts(now)
	if verdict := proof.Judge(g.combineReports(own, g.Data.Standby)); verdict.Level == proof.Broken {
		return verdict.Why, own.Gap && !g.Sealed
	}
	return "", false
}

// recordBreach remembers that the standby may lack writes, in case the server dies before the
// ledger has dropped it.
func (m *Machine) recordBreach(now time.Duration) {
	if !m.ledger.hasStandby() || m.server.Writable && m.isActivePrimary() {
		why, _ := m.Breach(now)
		m.standby.mayLackWrites = why != ""
	}
}

// standbyMayLackWrites reports what this primary knows, and the ledger doesn't yet.
func (m *Machine) standbyMayLackWrites() bool {
	return m.standby.mayLackWrites || m.trust.missedWrites != ""
}

// Candidate returns the nominee, or else the one member whose server acknowledges commits.
func (m *Machine) Candidate() (dbstate.Member, bool) {
	g, from := m.ledger, m.server.Answering
	if m.Nominee() != "" && g.Data.Standby == "" {
		return g.findMember(m.Nominee())
	}
	if len(from) != 1 {
		return dbstate.Member{}, false
	}
	others := slices.DeleteFunc(slices.Clone(g.Members), func(o dbstate.Member) bool { return o.Node == g.Self })
	acknowledges := func(o dbstate.Member) bool { return o.Address.Addr() == from[0].Unmap() }
	if i := slices.IndexFunc(others, acknowledges); i >= 0 {
		return others[i], true
	}
	if len(others) == 1 { // it may connect from another of its addresses; EnableSync verifies that
		return others[0], true
	}
	return dbstate.Member{}, false
}

// whyNotStandby says why a member whose server acknowledges can't become the standby, or "".
func (g ledgerView) whyNotStandby(own proof.Facts, m dbstate.Member) string {
	switch {
	case g.Sealed:
		return "the ledger is sealed for a migration"
	case g.CutOff:
		return "there is no quorum"
	case m.Async:
		return m.Node + " is configured as asynchronous"
	case m.RunID == "" || !m.Alive:
		return "waiting for a report on the database server of " + m.Node
	}
	return proof.WhyNotStandby(g.combineReports(own, m.Node))
}

// BeginProof is called before a standby is added. [StandbyProved] returns the result.
func (m *Machine) BeginProof(now time.Duration) syncset.Proof { return m.upkeep.Acks.BeginQuery(now) }

func (e StandbyProved) apply(m *Machine, now time.Duration) {
	m.upkeep.Acks.Proved(e.Proof)
	m.replacement.proposedSerial, m.replacement.addedAt = m.ledger.Data.Serial+1, now
	m.upkeep.Expedite(dbstate.RecordEvents) // the standby needs them to take over
}

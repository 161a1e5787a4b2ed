package control

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/database/internal/syncset"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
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
//     One that is receiving a backlog is not silent, within the limits of [Machine.standbyReceives].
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

// standby is what a primary remembers of its synchronous standby.
type standby struct {
	silentSince time.Duration
	breached    bool // the last check of the writable server showed that the standby may lack writes
	waits       waitWatch
}

// chooseAsPrimary keeps a synchronous standby for as long as there is one. The first match wins.
func (m *Machine) chooseAsPrimary(now time.Duration, own proof.Facts) (Step, string) {
	g, s, paired := m.ledger, m.server, m.ledger.Data.Partner != ""
	var verdict proof.Verdict
	if paired {
		verdict = proof.Judge(g.pair(own, g.Data.Partner))
	}
	silent, ownFault := verdict.Level == proof.Silent, m.stallsByItself(now)
	silentFor := m.noteSilence(now, silent && !ownFault)
	replace := m.nominate(now, own, verdict, silentFor)
	m.noteFollowers(now)
	seeks, waits := m.seeksStandby(), m.WaitsForStandby(now) > 0
	candidate, acknowledges := m.Candidate()
	unfit := "no replica is ready to become one"
	if acknowledges {
		unfit = g.whyNotStandby(own, candidate)
	}
	switch {
	case !s.Writable && g.CutOff:
		return nothing, "the server is read-only, and will be promoted once there is a quorum"
	case !s.Writable:
		return PromoteAgain, "the primary was made read-only, or has restarted"
	case !g.isPrimary() || g.Data.Epoch != g.Epoch:
		return PromoteAgain, "the ledger doesn't list this node as the primary yet"
	case replace != "" && (verdict.Level == proof.Broken || g.side(g.Self).Nominee == m.Nominee()):
		// The report comes first. It shows that the ledger works, and keeps the standby acknowledging.
		if silent || m.replies.Owed >= replaceAfter {
			m.replacement.suspect = mention{g.Data.Partner, now}
		}
		return ReplaceStandby, replace
	case replace != "" && m.WaitsForNominee(now) > 0:
		return nothing, m.Nominee() + " is about to become the synchronous standby, because " + replace
	case verdict.Level == proof.Broken:
		return DropStandby, verdict.Why
	case paired && ownFault:
		return nothing, "commits hang on the primary itself, so " + g.Data.Partner + " stays the synchronous standby"
	case m.StandbyLeaves():
		return DropStandby, g.whyLeaves()
	case silent && g.CutOff: // the ledger could accept the command long after its reason has passed
		return nothing, verdict.Why + "; the primary can't switch to asynchronous commits without a quorum"
	case silent && !m.Never && silentFor >= m.AloneAfter:
		return DropStandby, fmt.Sprintf("%s has not acknowledged commits for %v", g.Data.Partner, silentFor.Round(100*time.Millisecond))
	case m.proposalIsOpen() && (g.CutOff || now-m.replacement.addedAt < CheckEvery):
		return nothing, "waiting for the ledger to record the synchronous standby"
	case m.proposalIsOpen():
		return DropStandby, "the ledger has not confirmed the synchronous standby"
	case seeks && !waits && !m.Never && !g.CutOff && !(m.followerWait.notInForce && unfit == ""):
		return DropStandby, "no other member has become the synchronous standby in time"
	case seeks && !waits && m.mayStopWaitingWithoutQuorum() && !m.CommitsEnd(now):
		return DisableSync, "no other member has become the synchronous standby in time"
	case silent || m.steps.backsOff(now) && !seeks:
		return nothing, verdict.Why
	case !paired && !s.Waits && m.Never && (m.steps.last != EnableSync || unfit != ""): // AddStandby enables it, too
		return EnableSync, "commits are asynchronous, which the configuration forbids (alone_after: never)"
	case unfit == "" && (g.Data.Partner != candidate.Node || g.Data.Life != candidate.Life):
		if !paired && m.Nominee() == "" && g.knowsNominees() { // or it could give way to another volunteer
			m.replacement.nominee = mention{candidate.Node, now}
		}
		return AddStandby, candidate.Node + " is connected and replicating"
	case seeks && waits && m.Nominee() != "":
		return nothing, m.Nominee() + " is becoming the synchronous standby"
	case seeks && waits:
		return nothing, "commits wait until another member has become the synchronous standby"
	case !paired && s.Waits && !m.Never && !g.CutOff:
		return DropStandby, "commits are waiting, but there is no synchronous standby"
	case !paired && s.Waits:
		return nothing, "commits wait, because there is no synchronous standby: " + unfit
	case !paired:
		return nothing, "commits are asynchronous, because there is no synchronous standby: " + unfit
	case !verdict.Whole():
		return nothing, verdict.Why
	}
	return nothing, g.Data.Partner + " is the synchronous standby"
}

// noteSilence returns how long the standby has not acknowledged. Commits waited before a check showed
// that, but two more checks must show it too.
func (m *Machine) noteSilence(now time.Duration, silent bool) time.Duration {
	if silent && m.standby.silentSince == 0 {
		m.standby.silentSince = now - max(min(m.replies.Owed, checkOverdue, m.AloneAfter-2*CheckEvery), 0)
	}
	if silent && m.holdsTooLong(now) {
		m.standby.silentSince = min(m.standby.silentSince, m.replies.HeldAt)
	}
	return since(&m.standby.silentSince, now, silent)
}

// stallsByItself reports whether the primary could not write without its standby either. A disk that
// hangs also stops what is sent to the standby.
func (m *Machine) stallsByItself(now time.Duration) bool {
	c := m.stall.cause
	return c.isLocal() && !m.stall.commitsEnd(now) && (c == onStorage || !m.ledger.Maintenance && m.ledger.standbyIsReady())
}

// StandbyLeaves reports whether the standby has announced a stop, and this primary can go on without it.
func (m *Machine) StandbyLeaves() bool {
	g := m.ledger
	return g.hasStandby() && g.whyLeaves() != "" && !m.Never && !g.CutOff
}

// whyLeaves says why an operator wants the standby to give up its role, or "".
func (g Standing) whyLeaves() string {
	switch standby, _ := g.member(g.Data.Partner); {
	case standby.Async:
		return standby.Node + " is configured as asynchronous"
	case g.side(standby.Node).Leaves():
		return "the database server of " + standby.Node + " is being stopped"
	}
	return ""
}

// AwaitsDrop reports whether commits wait for this replica, and an announced stop would end that.
func (m *Machine) AwaitsDrop() bool {
	g := m.ledger
	primary := g.side(g.Data.Writer)
	waits := g.isStandby() || g.Data.Partner == "" && primary.Waits
	return waits && primary.Open && g.Holds && (!m.Never || primary.Spare != "" || primary.Nominee != "") && !g.CutOff
}

// MustTakeOver reports whether this standby may have the only copy of acknowledged commits that is left.
func (m *Machine) MustTakeOver() bool {
	g := m.ledger
	primary, _ := g.member(g.Data.Writer)
	return g.isStandby() && (!g.Holds || !primary.Alive || g.side(primary.Node).Ails())
}

// DropNeedsDiskTest reports whether the primary's disks must take a write before the standby is
// dropped. One that may lack writes is dropped whatever they do.
func (m *Machine) DropNeedsDiskTest() bool { return !m.standby.breached && m.ledger.hasIntactStandby() }

// DropNeedsVerifiedData reports whether somebody may have started the server writable with older
// data. The standby would then have the only complete copy.
func (m *Machine) DropNeedsVerifiedData() bool {
	return !(m.server.Waits && m.SameServer(m.server.State))
}

// DropsAfterFailedAdd reports whether the wait that a failed [AddStandby] may have set is removed.
func (m *Machine) DropsAfterFailedAdd(cause Cause) bool {
	return !m.Never && !(cause == NotInForce && m.ledger.Data.Partner == "")
}

// Breach says why the standby must be dropped at once, or "". With gap, no other copy stays trusted.
func (m *Machine) Breach(now time.Duration) (why string, gap bool) {
	if !m.writes() || !m.ledger.hasStandby() {
		return "", false
	}
	g, own := m.ledger, m.facts(now)
	if verdict := proof.Judge(g.pair(own, g.Data.Partner)); verdict.Level == proof.Broken {
		return verdict.Why, own.Gap && !g.Sealed
	}
	return "", false
}

// noteBreach remembers a breach, in case the server dies before the ledger has dropped the standby.
func (m *Machine) noteBreach(now time.Duration) {
	if !m.ledger.hasStandby() || m.server.Writable && m.writes() {
		why, _ := m.Breach(now)
		m.standby.breached = why != ""
	}
}

// standbyMayLackWrites reports what this primary knows, and the ledger doesn't yet.
func (m *Machine) standbyMayLackWrites() bool { return m.standby.breached || m.trust.missed != "" }

// Candidate returns the nominee, or else the one member whose server acknowledges commits.
func (m *Machine) Candidate() (Member, bool) {
	g, from := m.ledger, m.server.Answering
	if m.Nominee() != "" && g.Data.Partner == "" {
		return g.member(m.Nominee())
	}
	if len(from) != 1 {
		return Member{}, false
	}
	others := slices.DeleteFunc(slices.Clone(g.Members), func(o Member) bool { return o.Node == g.Self })
	if i := slices.IndexFunc(others, func(o Member) bool { return o.Address.Addr() == from[0].Unmap() }); i >= 0 {
		return others[i], true
	}
	if len(others) == 1 { // it may connect from another of its addresses; the driver's Pair makes sure
		return others[0], true
	}
	return Member{}, false
}

// whyNotStandby says why a member whose server acknowledges can't become the standby, or "".
func (g Standing) whyNotStandby(own proof.Facts, m Member) string {
	switch {
	case g.Sealed:
		return "the ledger is sealed for a migration"
	case g.CutOff:
		return "there is no quorum"
	case m.Async:
		return m.Node + " is configured as asynchronous"
	case m.Life == "" || !m.Alive:
		return "waiting for a report on the database server of " + m.Node
	}
	return proof.WhyNotPair(g.pair(own, m.Node))
}

// BeginProof is called before a standby is added. [StandbyProved] returns the result.
func (m *Machine) BeginProof(now time.Duration) syncset.Proof { return m.upkeep.Acks.BeginQuery(now) }

func (e StandbyProved) apply(m *Machine, now time.Duration) {
	m.upkeep.Acks.Proved(e.Proof)
	m.replacement.proposed, m.replacement.addedAt = m.ledger.Data.Serial+1, now
	m.upkeep.Expedite(dbstate.RecordEvents) // the standby needs them to take over
}

package control

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// How does another member replace the synchronous standby?
//
//  1. The primary reports a nominee, for a reason of [Machine.whyReplace].
//  2. The ledger drops the standby ([ReplaceStandby]). Commits keep waiting, and a former standby that
//     works keeps acknowledging them. From here on no node may take over.
//  3. The nominee begins to acknowledge ([Machine.ShouldAcknowledge]).
//  4. The primary adds it like any standby ([AddStandby]): the driver shuts out the other members, and
//     proves that the nominee has every commit. Only then does the ledger name it.
//  5. The former standby becomes asynchronous, and is let in again.
//
// A nominee that fails its turn gives way to the next best member, which may be the former standby.
// After alone_after without a standby, commits stop waiting.

const (
	// replaceAfter is how long a standby may be silent: four polls of the hold, less their jitter.
	replaceAfter = 480 * time.Millisecond
	// slowStandbyPause is how long a standby that was replaced for being slow is a less trusted
	// spare. The next standby then gets more time before it is replaced by that one.
	slowStandbyPause = 5 * time.Minute
	// ineligibleLimit is how long a standby must be ineligible without a break, until a spare that
	// is ready replaces it.
	ineligibleLimit = 15 * time.Second
	// A nominee that doesn't acknowledge within nomineeTurn is passed over for passOverTime.
	nomineeTurn, passOverTime = 3 * time.Second, time.Minute
)

// timedNode is a member's name, and when something happened to that member.
type timedNode struct {
	node string
	at   time.Duration
}

// namesWithin reports whether the entry names a node, and is younger than a limit.
func (e timedNode) namesWithin(node string, now, within time.Duration) bool {
	return e.node == node && now-e.at < within
}

// replacementState is what a primary remembers of its choice of a standby.
type replacementState struct {
	spare       string    // the best member beside the standby
	nominee     timedNode // the member that is to become the standby, and when its turn began
	passedOver  timedNode // the last nominee that failed its turn
	slowStandby timedNode // the last standby that was replaced for not acknowledging in time

	beganAt                  time.Duration // when the standby fell silent, or was to be replaced
	addedAt, ineligibleSince time.Duration // of the standby

	// proposedSerial is the serial that the ledger gets if it accepts the last proved standby.
	proposedSerial uint64
	// oldProposalsAreStale says that this process has changed the ledger's record. The ledger then
	// refuses whatever an earlier process has proposed.
	oldProposalsAreStale bool
}

// candidateGrade says how good a standby a member would be.
type candidateGrade int

const (
	gradeUnusable candidateGrade = iota
	gradeSlow                    // it may need long to connect, or to take over
	gradeCopyOnly                // it would keep a second copy, but not take over
	gradeReady
)

// gradeCandidate says how good a standby a member would be now.
func (m *Machine) gradeCandidate(now time.Duration, own proof.Facts, member dbstate.Member) candidateGrade {
	p, r := m.ledger.combineReports(own, member.Node), m.replacement
	// The nominee reconnects in order to acknowledge, and its failed proof has shut the others out.
	nomineeFailed := r.nominee.node != "" && r.nominee.at == 0
	if (nomineeFailed || member.Node == r.nominee.node) && m.ledger.Data.Standby == "" {
		p.Standby.Receiving = true
		// A report is briefly stale when two renewals overlap. That must not end the turn.
		p.Standby.Fresh = p.Standby.Fresh || !nomineeFailed && now-r.nominee.at < CheckEvery
	}
	switch {
	case member.Async || !member.Alive || member.RunID == "" || proof.WhyNoSpare(p) != "":
		return gradeUnusable
	case p.Standby.ReplaysSlowly() || r.passedOver.namesWithin(member.Node, now, passOverTime):
		return gradeSlow
	case whyNoTakeover(member, p.Standby) != "":
		return gradeCopyOnly
	}
	return gradeReady
}

// chooseBestSpare returns the member that would best replace the standby. Among equals it prefers
// one that already acknowledges, and then the higher priority.
func (m *Machine) chooseBestSpare(now time.Duration, own proof.Facts) (node string, best candidateGrade) {
	g := m.ledger
	for _, member := range g.Members {
		if member.Node == g.Self || member.Node == g.Data.Standby {
			continue
		}
		switch grade := m.gradeCandidate(now, own, member); {
		case grade == gradeUnusable:
		case member.Node == g.Wanted && g.Data.Standby != "":
			return member.Node, grade
		case grade > best || grade == best && g.serverOf(member.Node).Acknowledges:
			node, best = member.Node, grade
		}
	}
	return node, best
}

// nominateStandby chooses the next standby. It returns why the present one is replaced, or "".
func (m *Machine) nominateStandby(
	now time.Duration, own proof.Facts, verdict proof.Verdict, silentFor time.Duration,
) (why string) {
	g, r := m.ledger, &m.replacement
	if s := g.serverOf(r.slowStandby.node); !s.Fresh || !s.Up {
		r.slowStandby = timedNode{}
	}
	if g.Data.Standby != "" || !m.server.Waits || m.Never && m.WaitsForNominee(now) == 0 {
		r.beganAt = 0
	}
	mustNotBegin := !g.hasThirdMember() || g.Maintenance || g.Sealed || g.CutOff || m.isStalledLocally(now)
	switch {
	case m.hasPendingProposal():
		return ""
	case mustNotBegin && r.beganAt == 0 || !m.server.Writable:
		r.spare, r.nominee, r.ineligibleSince = "", timedNode{}, 0
		return ""
	case g.Data.Standby == "":
		m.keepOrChangeNominee(now, own)
		return ""
	case !m.standbyIsReceivingBacklog(now):
		silentFor = min(max(silentFor, m.replies.Owed), now-r.addedAt, now-m.replies.Transfer.AdvancedAt)
	}
	spare, grade := m.chooseBestSpare(now, own)
	r.spare, r.nominee = spare, timedNode{}
	if why = m.whyReplace(now, verdict, silentFor, grade); why != "" {
		r.nominee, r.beganAt = timedNode{spare, now}, now-silentFor
	}
	return why
}

// whyReplace asks more of the spare the less is wrong with the standby. The first match wins.
func (m *Machine) whyReplace(
	now time.Duration, verdict proof.Verdict, silentFor time.Duration, spare candidateGrade,
) string {
	g, r := m.ledger, &m.replacement
	standby, _ := g.findMember(g.Data.Standby)
	s, limit := g.serverOf(standby.Node), replaceAfter
	handsOver := m.server.stop.Ordered || m.In(Switchover)
	if s.Fresh && (spare < gradeReady || handsOver || r.slowStandby.namesWithin(r.spare, now, slowStandbyPause)) {
		limit = m.standbyWaitLimit() / 2
	}
	obstacle := whyNoTakeover(standby, s)
	ineligibleFor := trackDuration(&r.ineligibleSince, now, obstacle != "" && spare == gradeReady)
	// One missed check is not enough.
	serverIsDown := s.Reports && !s.Up && (verdict.Level == proof.Silent || standby.RunID == "" && !s.LockedOut)
	mayBeNeededAtOnce := handsOver && !standby.OutOfService || !m.stall.hasRecentCommit(now)
	switch {
	case spare == gradeUnusable:
	case verdict.Level == proof.Broken && verdict.Node == standby.Node:
		return verdict.Why
	case g.whyStandbyLeaves() != "":
		return g.whyStandbyLeaves()
	case serverIsDown:
		return "the database server of " + standby.Node + " is down"
	case silentFor >= limit:
		return standby.Node + " has stopped acknowledging commits"
	case mayBeNeededAtOnce:
	case m.server.Backup != "": // the standby could not be shut out
	case r.spare == g.Wanted:
		return "a switchover to " + g.Wanted + " was requested"
	case spare == gradeReady && standby.OutOfService || ineligibleFor >= ineligibleLimit:
		return obstacle
	}
	return ""
}

// whyNoTakeover says why a member would not replace the primary well, even with every commit, or "".
// It judges the standby and the spares alike, so what disqualifies a spare also replaces a standby.
func whyNoTakeover(member dbstate.Member, s proof.Side) string {
	switch {
	case member.Ineligible != "":
		return member.Ineligible
	case !member.Alive:
		return "solevip on " + s.Node + " is not responding"
	}
	return cmp.Or(member.Unready, s.WhyNoTakeover())
}

// keepOrChangeNominee chooses the nominee while the ledger names no standby. A nominee stays for
// its turn.
func (m *Machine) keepOrChangeNominee(now time.Duration, own proof.Facts) {
	g, r := m.ledger, &m.replacement
	r.spare, r.ineligibleSince = "", 0
	if m.nominateFirstFollower(now) {
		return
	}
	nominee, _ := g.findMember(r.nominee.node)
	if m.gradeCandidate(now, own, nominee) != gradeUnusable {
		if now-r.nominee.at < nomineeTurn || r.nominee.at != 0 && g.whyNotStandby(own, nominee) == "" {
			return
		}
		r.passedOver = timedNode{nominee.Node, now}
	}
	// While commits wait for it, a late report or a missed check doesn't end the only chance.
	if next, _ := m.chooseBestSpare(now, own); next != "" || r.beganAt == 0 || g.serverOf(nominee.Node).Leaves() {
		r.nominee = timedNode{next, now}
	}
}

// hasPendingProposal reports whether the ledger may yet accept a standby whose proposal got no
// answer. No other member may acknowledge in its place until a drop has made that proposal stale.
func (m *Machine) hasPendingProposal() bool {
	g, r := m.ledger, m.replacement
	byThisProcess := r.proposedSerial == g.Data.Serial+1
	byEarlierProcess := !r.oldProposalsAreStale && m.server.Waits
	return len(g.Members) > 2 && g.Data.Standby == "" && (byThisProcess || byEarlierProcess)
}

// standbyWaitLimit is alone_after, or [LeastTolerance] where that is "never".
func (c Config) standbyWaitLimit() time.Duration {
	if c.Never {
		return LeastTolerance
	}
	return c.AloneAfter
}

// WaitsForNominee returns for how much longer commits wait for a replacement, or 0. The nominee's turn
// doesn't count as far as the former standby acknowledges.
func (m *Machine) WaitsForNominee(now time.Duration) time.Duration {
	r := m.replacement
	if r.beganAt == 0 || r.nominee.node == "" {
		return 0
	}
	return max(min(max(m.heartbeat.committedAt, r.beganAt), r.beganAt+nomineeTurn)+m.standbyWaitLimit()-now, 0)
}

// LongestProof is how long a new standby may take to confirm the earlier commits.
const LongestProof = 10 * time.Second

// ProofLimit replaces that unless [Machine.CommitsEnd]. Nobody else acknowledges meanwhile, so a
// nominee must leave time for the next member.
func (m *Machine) ProofLimit(now time.Duration) time.Duration {
	if left := m.WaitsForStandby(now); left > 0 {
		return min(left, nomineeTurn)
	} else if m.Nominee() != "" {
		return min(max(m.standbyWaitLimit(), nomineeTurn), LongestProof)
	}
	return LongestProof
}

// CommitsEnd reports whether a commit has ended on this primary a moment ago.
func (m *Machine) CommitsEnd(now time.Duration) bool { return m.stall.hasRecentCommit(now) }

// Nominee returns the member that is to become the standby, or "".
func (m *Machine) Nominee() string { return m.replacement.nominee.node }

func (r *replacementState) recordStep(now time.Duration, e StepEnded) {
	changesRecord := e.Step == AddStandby || e.Step == DropStandby || e.Step == ReplaceStandby
	r.oldProposalsAreStale = r.oldProposalsAreStale || e.Err == nil && changesRecord
	switch {
	case e.Step == AddStandby && e.Err == nil:
		r.addedAt = now
	case e.Step == AddStandby && e.Cause != NotInForce:
		r.passedOver, r.nominee.at = timedNode{r.nominee.node, now}, 0 // its turn is over
	case e.Step == ReplaceStandby:
		r.nominee.at = now
	}
}

func (g ledgerView) hasThirdMember() bool { return len(g.Members) > 2 }

// mayAcknowledge is false only for a member whose daemon has seen the ledger's last change, and says
// that its server doesn't acknowledge. Without a daemon, a server reconnects as it was last set up.
// While the ledger names no standby, any member may volunteer before its report shows that.
func (g ledgerView) mayAcknowledge(member dbstate.Member) bool {
	s := g.serverOf(member.Node)
	reportIsCurrent := s.Fresh && s.Up && s.Serial == g.Data.Serial
	known := g.Data.Standby != "" && reportIsCurrent && g.serverOf(g.Self).Nominee != member.Node
	return s.Acknowledges || s.Volunteers || !known && !(member.Async && s.Up)
}

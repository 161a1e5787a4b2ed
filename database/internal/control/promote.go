package control

import (
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// Phase is a part of a role change that other decisions must respect. Phases nest.
type Phase int

// The phases.
const (
	Promotion      Phase = iota // all of one that the daemon asks for
	Startup                     // the server is being started
	MakingWritable              // from the replay of the received log on; no heartbeat begins
	Replay                      // of the received log, as the first part of that
	Withdrawal                  // solevip is about to stop this standby
	Switchover                  // this primary prepares to hand over
	Swap                        // the previous primary is becoming the standby
	Restarting                  // solevip restarts this primary in place
	phaseCount
)

// roleState is how far this node has come in promoting or demoting its server.
type roleState struct {
	epoch   uint64 // for which the server was promoted; 0 once a demotion has begun
	inPhase [phaseCount]bool
	// neverWritable says that a promotion began on a read-only server, and didn't reach the ledger.
	neverWritable bool
	// steppedDown says that the standby has all of this server's commits: see [SteppedDown].
	steppedDown bool
}

// In reports whether a phase is in progress.
func (m *Machine) In(p Phase) bool { return m.role.inPhase[p] }

// isPromotedForLease reports whether the server was promoted for the lease that this node holds.
func (m *Machine) isPromotedForLease() bool {
	return m.role.epoch != 0 && m.role.epoch == m.ledger.Epoch
}

// isActivePrimary reports whether the server was promoted for this node's lease, and the ledger has
// recorded that promotion.
func (m *Machine) isActivePrimary() bool {
	g := m.ledger
	isRecorded := g.Data.Epoch == g.Epoch && g.isPrimary() && !g.Data.IsDetached()
	return m.isPromotedForLease() && !m.In(MakingWritable) && isRecorded
}

func (e Began) apply(m *Machine, _ time.Duration) {
	m.role.inPhase[e.Phase] = true
	if g := m.ledger; e.Phase == Promotion {
		hadRole := g.isStandby() || g.isPrimary() && g.Data.Epoch != 0
		m.role.neverWritable = m.role.epoch == 0 && !m.server.Writable && hadRole
		m.role.steppedDown = false
	}
}

func (e Ended) apply(m *Machine, _ time.Duration) { m.role.inPhase[e.Phase] = false }
func (e Serving) apply(m *Machine, _ time.Duration) {
	if m.role.epoch = e.Epoch; e.Epoch != 0 {
		m.clients.Serve(e.Epoch)
	}
}

func (PromotionRecorded) apply(m *Machine, _ time.Duration) {
	m.role.neverWritable = false
	m.replacement, m.followerWait = replacementState{oldProposalsAreStale: true}, FollowerWait{}
	if m.heartbeat.failsLocally() { // that was before this promotion, and the next may wait long for the standby
		m.heartbeat.lastOutcome = Outcome{}
	}
	m.resumeUpkeep()
}

func (e Promoted) apply(m *Machine, now time.Duration) {
	m.role.epoch = e.Epoch
	m.clients.Serve(e.Epoch)
	m.steps.recordResult(now, PromoteAgain, false)
}

// Adopts reports whether db init named this node, and solevip has promoted no server since. No other
// node may write, so a server that is serving clients stays writable.
func (m *Machine) Adopts() bool {
	return m.ledger.isPrimary() && m.ledger.Data.Epoch == 0 && m.ledger.Data.Former == ""
}

// WhyIncomplete says why a server that has applied its log may lack acknowledged writes, or "". A
// heartbeat reaches the ledger a second late. So other files than those that committed it prove
// nothing, unless the server was shut down cleanly after it.
func (m *Machine) WhyIncomplete(row dbstate.Heartbeat, id string) string {
	g := m.ledger
	standby := g.serverOf(g.Data.Standby)
	reportIsCurrent := standby.Serial == g.Data.Serial && standby.Data == g.Heartbeat.Data
	if reportIsCurrent && standby.Applied > g.Heartbeat.Number {
		g.Heartbeat.Number, g.Heartbeat.Last = standby.Applied, false
	}
	switch moved := g.isPrimary() && g.Heartbeat.Last; {
	case m.trust.missedWrites != "" && !g.isPrimary():
		return g.Self + ": " + m.trust.missedWrites
	case m.whyDataDiffer() != "":
		return g.Self + ": " + m.whyDataDiffer()
	case g.Data.Epoch == 0: // an operator has just named these data
		return ""
	case g.whyRowIsOutdated(row) != "":
		return g.whyRowIsOutdated(row)
	case id != "" && !g.Data.Trusts(g.Self, id) && !moved:
		return fmt.Sprintf("the data on %s were replaced or restored, and may be missing the last writes", g.Self)
	}
	return ""
}

// whyRowIsOutdated says how a server's heartbeat row falls short of the newest committed heartbeat,
// or "".
func (g ledgerView) whyRowIsOutdated(row dbstate.Heartbeat) string {
	switch h := g.Heartbeat; {
	case h.Number == 0:
		return ""
	case row.Data != h.Data:
		return fmt.Sprintf("the data on %s are empty, or belong to a different database cluster", g.Self)
	case row.Number < h.Number:
		return fmt.Sprintf("the data on %s are missing about %d s of committed writes", g.Self, h.Number-row.Number)
	}
	return ""
}

// PromotionNeedsDiskTest reports whether a promotion would cost another node its right to the group.
// The disks must then take writes, and an error says that they are known not to.
func (m *Machine) PromotionNeedsDiskTest() (bool, error) {
	g := m.ledger
	if g.hasIntactStandby() && m.server.FullDisk != "" {
		return false, fmt.Errorf("the disk of %s is full", m.server.FullDisk)
	}
	primary, _ := g.findMember(g.Data.Primary)
	return g.hasIntactStandby() || primary.Node != g.Self && primary.Alive, nil
}

// MayRestoreStandby reports whether the standby that the record of a promotion has just dropped is
// named again if the promotion fails.
func (m *Machine) MayRestoreStandby(before dbstate.GroupState) bool {
	return ledgerView{GroupState: before}.hasIntactStandby() && !m.standbyMayLackWrites()
}

// ExpectsSwap reports whether this standby can count on the primary that handed over to follow it.
func (m *Machine) ExpectsSwap() bool {
	return m.ledger.HandedOver && m.ledger.isStandby() && m.ledger.canFollowAtOnce(m.ledger.Data.Primary)
}

// canFollowAtOnce reports whether a member is healthy enough to become the standby during a
// switchover.
func (g ledgerView) canFollowAtOnce(node string) bool {
	m, _ := g.findMember(node)
	s := g.serverOf(node)
	daemonIsHealthy := m.Alive && m.Report.Note == ""
	serverIsHealthy := s.Trusted && s.Up && !s.Stopped && s.Breaks == "" && s.FullDisk == ""
	return !g.Sealed && !m.Async && daemonIsHealthy && serverIsHealthy
}

// Follower returns the member that can become the standby during a swap, or zero if there is none yet.
// Recheck says that this server's own state is in the way. An error ends the wait.
func (m *Machine) Follower(now time.Duration, epoch uint64, previous string) (_ dbstate.Member, recheck bool, _ error) {
	g, own := m.ledger, m.collectFacts(now)
	servesEpoch := g.Epoch == epoch && g.Data.Epoch == epoch && own.Up
	for _, member := range g.Members {
		if servesEpoch && g.serverOf(member.Node).Source == g.Self && g.whyNotStandby(own, member) == "" {
			return member, false, nil
		}
	}
	// A check in the middle of that node's step may show a passing fault, so only these end the wait.
	if member, _ := g.findMember(previous); !member.Alive || member.Report.Note != "" {
		return dbstate.Member{}, false, errors.New(previous + " can't replicate")
	}
	return dbstate.Member{}, !own.Up || own.Breaks != "", nil
}

package control

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// trustState is what this node knows about the completeness of copies, beyond what the ledger
// knows.
type trustState struct {
	missedWrites         string // why writes may have been left out, until the ledger knows
	distrustsWhenMissed  uint64 // [arbiter.Data.Distrusts] when that was first seen
	recalledMissedWrites string // from an earlier process; it becomes missedWrites
	findingsFile         findingsFile
	gap                  gapMark
	newCopy              newCopy
	rejection            rejection
	primaryLacksData     bool // another node is the primary, and reports that
}

// newCopy is a copy that solevip has made, until the ledger trusts it.
type newCopy struct {
	pending          bool
	distrustsAtStart uint64 // [arbiter.Data.Distrusts] when it began
	id               string // as of the first check that showed one
}

// rejection is why a server must stay read-only. It lasts while the data and the ledger's record stay.
type rejection struct {
	why, runID, copyID string
	serial             uint64
}

// updateTrust applies a check to what is known of a new copy, of missed writes and of a rejection.
func (m *Machine) updateTrust(now time.Duration, s dbstate.State) {
	c := &m.trust.newCopy
	c.id = cmp.Or(c.id, s.Copy)
	c.pending = c.pending && (s.Copy == "" || s.Copy == c.id) // otherwise somebody has replaced it
	m.updateMissedWrites(now, s)
	r := m.trust.rejection
	isOtherServer := s.Up && (s.RunID != r.runID || s.Copy != r.copyID)
	if m.ledger.Data.Serial != r.serial || isOtherServer {
		m.trust.rejection = rejection{}
	}
}

// describeGap says why a server leaves writes out of replication, or "".
func describeGap(s dbstate.State) string {
	return dbstate.FirstProblem(s, func(p dbstate.Problem) bool { return p.Gap })
}

// updateMissedWrites remembers that writes were left out until the ledger knows, because the cause
// may be gone by then. A primary also remembers it while the cause lasts, so that no copy begins.
func (m *Machine) updateMissedWrites(now time.Duration, s dbstate.State) {
	g, why := m.ledger, describeGap(s)
	if m.trust.recalledMissedWrites != "" && g.Data.Primary != "" {
		m.recordMissedWrites(m.trust.recalledMissedWrites)
		m.trust.recalledMissedWrites = ""
	}
	lasts := g.isPrimary() && s.Writable && (why != "" || now < m.heartbeat.logOffUntil)
	switch {
	case g.Data.Primary == "" || g.Data.IsDetached() || !lasts && !m.trustsAffectedCopy():
		m.trust.missedWrites = ""
	case why != "" && s.Writable == g.isPrimary(): // a read-only primary has committed nothing
		m.recordMissedWrites(why)
	case g.isStandby() && g.serverOf(g.Data.Primary).Recovering:
		m.recordMissedWrites(g.Data.Primary + " is being recovered from a backup, which a failover would undo")
	}
}

func (m *Machine) recordMissedWrites(why string) {
	if m.MayDiffer && m.trust.missedWrites == "" {
		m.verification.RecordGap(m.ledger.isPrimary())
	}
	if m.trust.missedWrites == "" {
		m.trust.distrustsWhenMissed = m.ledger.Data.Distrusts
	}
	if m.trust.missedWrites = why; m.ledger.isPrimary() {
		m.trust.gap.recordGap()
	}
}

// trustsAffectedCopy reports whether the ledger trusts a copy that a gap affects: the others if this
// node is the primary, and otherwise its own. It would also trust a copy that is being made, unless
// [arbiter.Data.Distrusts] has grown since the gap was seen.
func (m *Machine) trustsAffectedCopy() bool {
	if m.ledger.isPrimary() {
		return m.ledger.Data.TrustsReplica() || m.ledger.Data.Distrusts == m.trust.distrustsWhenMissed
	}
	return m.ledger.Data.CopyOf(m.ledger.Self) != ""
}

func (m *Machine) mustReportGap() bool {
	return m.trust.missedWrites != "" && !m.ledger.Sealed && m.trustsAffectedCopy()
}

// Missed says why a copy may have missed writes while the ledger doesn't know that, or is "".
func (m *Machine) Missed() string { return cmp.Or(m.trust.missedWrites, m.trust.recalledMissedWrites) }

func (e Recalled) apply(m *Machine, _ time.Duration) { m.trust.recalledMissedWrites = e.Missed }

// hasNewCopy reports whether solevip has made the data, and the ledger has yet to list them. The files
// remember an automatic rebuild, because nobody would repeat it after a restart of the daemon.
func (m *Machine) hasNewCopy() bool {
	return m.trust.newCopy.pending || m.server.Rebuild.Token == m.RebuildToken()
}

// RebuildToken names the ledger's trust in this node's data. It changes when new data are registered,
// and when any copy may have missed writes.
func (m *Machine) RebuildToken() string {
	return fmt.Sprintf("%s/%d", m.ledger.Data.CopyOf(m.ledger.Self), m.ledger.Data.Distrusts)
}

// copyIsUnregistered reports whether this node's copy is to be trusted, and the ledger lacks its ID.
func (m *Machine) copyIsUnregistered(own proof.Facts) bool {
	g, s := m.ledger, m.server
	listed := g.Data.CopyOf(g.Self)
	switch {
	case g.Sealed || s.Copy == "" || listed == s.Copy:
		return false
	case g.isPrimary():
		return m.isPromotedForLease() && s.Writable && own.HasHeartbeat
	}
	return m.hasNewCopy() || listed == arbiter.AnyCopy && s.Connected && !own.Gap
}

// DistrustCommand withdraws the ledger's trust from this node's copy.
func (m *Machine) DistrustCommand() arbiter.Trust {
	var members []string
	for _, member := range m.ledger.Members {
		members = append(members, member.Node)
	}
	return arbiter.Trust{Node: m.ledger.Self, Group: cmp.Or(m.ledger.Group, m.Group), Members: strings.Join(members, " ")}
}

// TrustCommand registers this node's copy by its ID, if that is possible.
func (m *Machine) TrustCommand() (c arbiter.Trust, possible bool) {
	c = m.DistrustCommand()
	c.Copy, c.Seen = m.server.Copy, m.ledger.Data.Distrusts
	if m.trust.newCopy.pending {
		c.Seen = m.trust.newCopy.distrustsAtStart
	}
	return c, c.Copy != ""
}

func (CopyRegistered) apply(m *Machine, _ time.Duration) { m.trust.newCopy.pending = false }

// A rebuild makes the machine forget what it knew of the old data.
func (e Rebuilt) apply(m *Machine, _ time.Duration) {
	m.steps, m.replica.copyState = stepHistory{activity: m.steps.activity}, copyState{}
	m.rebuild.followFailure, m.server.Rebuild = followFailure{}, dbstate.Rebuild{}
	m.trust.missedWrites, m.trust.newCopy = "", newCopy{pending: true, distrustsAtStart: e.Distrusts}
	m.verification.RecordRebuild(e.Primary, e.Doubts, e.FromBackup)
	m.server.Copy, m.server.downSince, m.standby.silentSince = "", 0, 0
	m.server.checkNumber = m.server.lastBegunCheck // a check that has begun may be of the old data
}

// WhyNotVouch says why an operator's word can't make a server in this state trusted.
func (m *Machine) WhyNotVouch(s dbstate.State) error {
	switch g, primary := m.ledger, m.Primary(); {
	case g.Data.Primary == "" || g.isPrimary():
		return fmt.Errorf("%s is not a replica", g.Self)
	case s.Recovery != "":
		return errors.New("the database server was restored with recovery.signal, so it doesn't replicate")
	case describeGap(s) != "":
		return errors.New(describeGap(s))
	case m.Errant() != nil:
		return m.Errant()
	case m.verification.Differs() != "":
		return errors.New(m.whyDataDiffer())
	case !s.Up || s.Source != primary.Address || !s.Connected:
		return fmt.Errorf("the database server is not replicating from %s", primary.Node)
	}
	return m.WhyNoCopy()
}

// WhyNotReplica refuses to rebuild a server that is not a managed replica.
func (m *Machine) WhyNotReplica() error {
	switch g := m.ledger; {
	case g.Data.IsDetached():
		return errors.New("the database is detached")
	case m.role.epoch != 0 || g.isPrimary() || g.Data.Primary == "":
		return fmt.Errorf("%s is the primary, so it cannot be rebuilt", g.Self)
	}
	return nil
}

// WhyNoCopy says why no copy of the primary's data could be trusted now.
func (m *Machine) WhyNoCopy() error {
	switch g, primary := m.ledger, m.Side(m.ledger.Data.Primary); {
	case g.Sealed:
		return fmt.Errorf("%w, so no replica can be rebuilt: restart the daemons on the new ledger first", arbiter.ErrSealed)
	case primary.Lacks != "":
		return fmt.Errorf("%s; this node's data may be the only complete copy", primary.Lacks)
	case primary.Up && !primary.Writable && !primary.Trusted && g.Data.Epoch > 0: // only a promotion verifies its data
		return fmt.Errorf("the data on %s were replaced or restored, and that server has not been promoted since; this node's data may be the only complete copy", primary.Node)
	case primary.Gap && primary.Writable:
		return fmt.Errorf("%s: %s; a rebuilt replica would miss writes unnoticed", primary.Node, primary.Breaks)
	case m.findLoader() != "":
		return fmt.Errorf("an administrator's session %s on %s may still be loading data with sql_log_bin = 0, "+
			"which a copy would miss; try again when that session has ended", m.findLoader(), primary.Node)
	}
	return nil
}

// findLoader returns a session on the primary whose writes a copy may miss, or "". A primary that
// can't show unlogged writes only guesses, so this replica must then be known to lack something.
func (m *Machine) findLoader() string {
	primary := m.Side(m.ledger.Data.Primary)
	if primary.Doubts.Bypass.Serial == 0 && m.replica.tables.missing <= 0 && m.verification.Differs() == "" {
		return ""
	}
	return cmp.Or(primary.Doubts.Loader, primary.Tables.Loader)
}

// WhyNoBackup says why a restored backup could not be compared with the primary.
func (m *Machine) WhyNoBackup() error {
	if m.ledger.Heartbeat.Number == 0 {
		return errors.New("the ledger has no heartbeat of the primary yet, so no backup can be compared with it")
	}
	return nil
}

// GapMayEnd reports whether beginning a copy may end a gap in the primary's log.
func (m *Machine) GapMayEnd() bool {
	primary := m.Side(m.ledger.Data.Primary)
	return primary.Gap && primary.Lacks == ""
}

// Rejection says why this server must stay read-only, or "".
func (m *Machine) Rejection() string { return cmp.Or(m.WhyRecoveryWaits(), m.trust.rejection.why) }

func (e DataRejected) apply(m *Machine, now time.Duration) {
	m.trust.rejection = rejection{e.Why, e.State.RunID, e.State.Copy, m.ledger.Data.Serial}
	m.notifyIfFactsChanged(now)
	m.emit(CheckNow{})
}

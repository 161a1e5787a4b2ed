package control

import (
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/verification"
	"github.com/solevip/solevip/internal/problem"
)

// Package verification decides when the data are compared. This file connects it to the machine:
//
//   - A doubt only delays a switchover ([Machine.WhyUnverified]).
//   - A proved difference, or a proved write past the primary's log, ends the standby's role, and
//     prevents its promotion ([Machine.whyDataDiffer]).
//   - A difference that a cause on the primary explains is a reason for an automatic rebuild.

// Events of comparing the data.
type (
	// SignalsRead brings a reading of this node's server.
	SignalsRead struct{ dbstate.Signals }
	// VerifyRequested is answered with a [Verify] for an operator. Without Everything it clears no doubt.
	VerifyRequested struct{ Everything bool }
	// VerifyAdvanced says how far the daemon's own comparison has come. It doesn't use the time.
	VerifyAdvanced struct{ Percent int }
	// PassAdvanced brings a cursor of the background pass. It doesn't use the time.
	PassAdvanced struct {
		Job    verification.Job
		Cursor string
		Worked time.Duration
	}
	// DifferenceProved is answered with [LogFailure] if no other was known.
	DifferenceProved struct {
		Job        verification.Job
		Difference verification.Difference
	}
	// VerifyEnded follows a [Verify]. It is answered with [LogRepair] if a difference is gone.
	VerifyEnded struct {
		Job    verification.Job
		Result verification.Result
	}
)

// viewForVerification sums up the group for package verification.
func (m *Machine) viewForVerification() verification.View {
	g, primary := m.ledger, m.Side(m.ledger.Data.Primary)
	return verification.View{
		Primary: primary.Node, Epoch: g.Data.Epoch, Term: fmt.Sprint(primary.Node, "/", g.Data.GivenUp),
		RunID: primary.RunID, IsPrimary: g.isPrimary(), Doubts: primary.Doubts, Replicates: m.isReplicating(),
		Trusted: g.Data.Primary != "" && m.server.Up && g.Data.Trusts(g.Self, m.server.Copy),
		Ready: m.WhyNotVerify() == nil && primary.Verification.Able && primary.Fresh && primary.Up && !primary.Gap &&
			m.rebuild.runningCause == "",
		Background: m.VerifiesInBackground && !g.Maintenance && !g.Data.IsDetached(),
	}
}

// WhyNotVerify says why this server can't be compared with the primary now.
func (m *Machine) WhyNotVerify() error {
	switch g := m.ledger; {
	case g.Data.IsDetached():
		return errors.New("the database is detached")
	case g.Data.Primary == "" || g.isPrimary():
		return fmt.Errorf("%s is not a replica", g.Self)
	case !m.server.Up:
		return errors.New("the database server is not responding")
	case m.isDelayed():
		return fmt.Errorf("%s is delayed by %v, so its data are never those of the primary", g.Self, m.server.Delay)
	case !m.isReplicating():
		return fmt.Errorf("the database server is not replicating from %s", g.Data.Primary)
	}
	return nil
}

// ReadsSignals reports whether the server's signals are to be read now, and since which token.
func (m *Machine) ReadsSignals() (token string, due bool) {
	g, s := m.ledger, m.server
	noteIsRead := s.Copy == "" || s.Copy == m.trust.findingsFile.copyID
	isManaged := g.Data.Primary != "" && !g.Data.IsDetached()
	return m.verification.Saved().Token, m.MayDiffer && s.Up && noteIsRead && isManaged
}

func (e SignalsRead) apply(m *Machine, now time.Duration) {
	was := m.verification.Doubts()
	m.verification.RecordSignals(e.Signals, m.ledger.isPrimary())
	if m.verification.Doubts() != was {
		m.recordBreach(now)
		m.notifyIfFactsChanged(now)
		m.emit(CheckNow{})
	}
}

func (m *Machine) scheduleVerification(now time.Duration) {
	g, v := m.ledger, &m.verification
	if !m.MayDiffer {
		return
	}
	if g.isPrimary() || m.isReplicating() {
		v.RecordPromotions(g.promotionPositions)
	}
	if m.isDelayed() {
		v.RecordDelay()
	}
	if g.isPrimary() && v.Doubts().Newest() != 0 {
		m.settleDoubts()
	}
	view := m.viewForVerification()
	view.Ready = view.Ready && m.Verifies
	if job, stop := v.Schedule(now, view); stop {
		m.emit(StopVerify{})
	} else if job != (verification.Job{}) {
		m.emit(Verify{job, max(len(g.Members)-1, 1)})
	}
}

// settleDoubts ends the primary's doubts that every replica has cleared. One that has turned out to be
// right is a gap in the log, which no older backup may be restored across.
func (m *Machine) settleDoubts() {
	var replicas []verification.Replica
	own := m.verification.Doubts()
	isRight := own.Proved != 0
	for _, s := range m.ledger.servers {
		if s.Node != m.ledger.Self {
			replicas = append(replicas, verification.Replica{Reports: s.Reports, Verification: s.Verification})
			isRight = isRight || s.BreaksCode == problem.DataDiffer
		}
	}
	if gap := &m.trust.gap; isRight && own.Newest() > gap.doubtSerial {
		gap.doubtSerial = own.Newest()
		gap.recordGap()
	}
	m.verification.Settle(m.ledger.Self, replicas)
}

func (e VerifyRequested) apply(m *Machine, now time.Duration) {
	m.emit(Verify{Job: m.verification.BeginRequested(now, m.viewForVerification(), e.Everything)})
}

func (e VerifyAdvanced) apply(m *Machine, _ time.Duration) { m.verification.RecordProgress(e.Percent) }

func (e PassAdvanced) apply(m *Machine, _ time.Duration) {
	m.verification.RecordCheckpoint(e.Job, m.viewForVerification(), e.Cursor, e.Worked)
}

func (e DifferenceProved) apply(m *Machine, now time.Duration) {
	if m.verification.RecordDifference(now, e.Job, m.viewForVerification(), e.Difference) {
		m.emit(LogFailure{})
		m.emit(CheckNow{})
	}
}

func (e VerifyEnded) apply(m *Machine, now time.Duration) {
	e.Result.Failed = arbiter.Brief(e.Result.Failed)
	if m.verification.RecordResult(now, e.Job, m.viewForVerification(), e.Result) {
		m.emit(LogRepair{})
	}
	m.notifyIfFactsChanged(now)
	m.emit(SetTimer{VerifyTimer, m.verification.Pause(now) + time.Millisecond})
}

// whyDataDiffer says why this replica is known to lack what the primary's clients have seen, or "".
func (m *Machine) whyDataDiffer() string {
	g, v := m.ledger, &m.verification
	switch primary := m.Side(g.Data.Primary); {
	case g.isPrimary():
		return ""
	case v.Differs() != "":
		return "the data differ from the primary's in " + v.Differs()
	case primary.Doubts.Proved > v.Report(true).ClearedFor(primary.Node):
		return "writes on " + primary.Node + " have bypassed the binary log"
	}
	return ""
}

// describeDifference returns the problem of a replica whose data are proved to differ.
func (m *Machine) describeDifference() []dbstate.Problem {
	if m.verification.Differs() == "" || m.ledger.isPrimary() || m.ledger.Data.IsDetached() {
		return nil
	}
	p := dbstate.Problem{Code: problem.DataDiffer, Text: m.whyDataDiffer(), Breaks: true, Verb: "verify"}
	switch loader := m.Side(m.ledger.Data.Primary).Doubts.Loader; {
	case m.verification.IsUnexplained():
		p.Remedy = `either server may be the damaged one, so solevip replaces nothing; ` +
			`see "The data differ" in docs/database-operation.md; to list the differences`
	case loader != "":
		p.Remedy = "wait for the end of session " + loader + " on the primary, which may be loading data; " +
			"solevip then rebuilds this replica if that explains the difference; to list the differences"
	default:
		p.Remedy = "wait: solevip rebuilds this replica if a load or an ALTER TABLE on the primary explains that; " +
			"to list the differences"
	}
	return []dbstate.Problem{p}
}

// WhyUnverified says why a switchover must wait for the standby's comparison, or nil. The standby's own
// doubts count only with all, because they may be reported when clients are waiting already. A primary
// that has failed waits for none.
func (m *Machine) WhyUnverified(now time.Duration, standby string, all bool) error {
	p := m.ledger.combineReports(m.collectFacts(now), standby)
	if !all {
		p.Standby.Doubts = dbstate.Doubts{}
	}
	if why := p.FindDoubt(); why.Why != "" && m.failover.why == "" {
		return errors.New(why.Why)
	}
	return nil
}

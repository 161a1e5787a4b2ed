package control

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// Method is how a server is demoted.
type Method string

// The methods, gentlest first.
const (
	LeaveAsIs    Method = "leave as is"
	Drain        Method = "drain"         // let transactions finish, or undo the demotion
	Force        Method = "force"         // end all sessions, or kill the server at the caller's limit
	ForceQuickly Method = "force quickly" // the same, within a second
	Kill         Method = "kill"
)

func (e DemotionBegan) apply(m *Machine, _ time.Duration) {
	method := m.chooseDemotionMethod(e)
	m.emit(Demote{method, m.role.epoch})
	m.rejoin = rejoinState{switchedOver: method == Drain}
	m.role.epoch, m.role.neverWritable = 0, false
	m.replacement = replacementState{}
}

// chooseDemotionMethod says how the server is demoted. The first match wins.
func (m *Machine) chooseDemotionMethod(e DemotionBegan) Method {
	switch s := m.server; {
	case m.role.neverWritable && e.Stopped: // the group came during its shutdown, which must finish
		return LeaveAsIs
	case m.role.neverWritable && m.hasBacklog() && !s.Writable && m.ledger.isStandby():
		return LeaveAsIs // a demotion could wait behind replay, and end in a kill
	case m.demotionSparesRestore():
		return LeaveAsIs
	case m.FailsOver(): // otherwise it could finish commits that the standby lacks
		return Kill
	case m.role.neverWritable && (!s.Up && s.Process == dbstate.ProcessRuns || s.LockedOut):
		return LeaveAsIs // it comes up read-only, and a kill would only restart its recovery
	case s.LockedOut: // it can't be drained, but may have time to shut down
		return Force
	case s.checkedAt != 0 && !s.Up: // it hangs, and will be killed anyway
		return ForceQuickly
	case e.Planned:
		return Drain
	}
	return Force
}

// MayBeDeposed reports whether the standby may have taken over from this writable server without a
// fence.
func (m *Machine) MayBeDeposed() bool {
	return m.Unfenced && m.server.Writable && m.server.Waits && (m.ledger.Epoch == 0 || m.ledger.CutOff)
}

// StaysDetached reports whether solevip leaves the server alone. A primary that was deposed before
// the detach is still demoted.
func (m *Machine) StaysDetached() bool {
	d, self := m.ledger.Data, m.ledger.Self
	servesOldEpoch := m.role.epoch != 0 && m.role.epoch < d.Epoch
	standbyTookOver := m.MayBeDeposed() && d.Fork(self) != "" && !d.IsOrdinary(self)
	deposed := servesOldEpoch || standbyTookOver
	return d.IsDetached() && !deposed
}

const (
	// FlushPause is the least time between two flushes for a switchover that is repeated.
	FlushPause = time.Minute
	// standbyReportDelay is how long the standby may take to report that it has received a commit.
	standbyReportDelay = proof.Standstill + 2*proof.Every
)

// ErrNotServing says that the server is down or no longer the primary, so no client is left to spare.
var ErrNotServing = errors.New("the server is not an active primary")

// switchoverHistory is what a primary remembers of the switchovers that it was asked for.
type switchoverHistory struct {
	refusals    uint64
	lastRefusal string        // why the last one was refused, until one succeeds
	flushedAt   time.Duration // of the last [Flush]
}

// Handover names the epoch that a switchover ends, and the standby that it waits for.
type Handover struct {
	Epoch   uint64
	Standby dbstate.Peer // zero if there is nobody to wait for
}

// PlanSwitchover refuses a switchover that can't succeed, unless it is forced.
func (m *Machine) PlanSwitchover(forced, needsStandby bool) (Handover, error) {
	standby, hasStandby := m.ledger.findMember(m.ledger.Data.Standby)
	switch {
	case !m.isActivePrimary():
		return Handover{}, nil
	case m.ledger.CutOff && !forced:
		return Handover{}, errors.New("there is no quorum")
	case !hasStandby && needsStandby && !forced:
		return Handover{}, errors.New("there is no synchronous standby")
	}
	return Handover{m.role.epoch, standby.Peer}, nil
}

// WhyPointless says why a switchover should stop waiting, or nil. A [Tick] must precede it.
func (m *Machine) WhyPointless(now time.Duration, h Handover) error {
	standby, _ := m.ledger.findMember(h.Standby.Node)
	s := m.server
	hasFailed := m.Fault(now) != "" && !m.HandsOver()
	hasStopped := !s.Up && (s.Process == dbstate.ProcessGone || s.stop.Ordered)
	switch {
	case hasFailed || m.ledger.Epoch != h.Epoch || hasStopped:
		return ErrNotServing
	case !standby.Alive:
		return fmt.Errorf("%s is not responding", standby.Node)
	case m.ledger.Data.Standby != standby.Node:
		why := m.ledger.whyNotStandby(m.collectFacts(now), standby)
		return errors.New(strings.TrimSuffix(standby.Node+" is no longer the synchronous standby: "+why, ": "))
	case s.stop.Ordered && m.ledger.standbyIsLagging():
		return ErrStandbyLags
	}
	return nil
}

// WhyNotKill says why a server that responds to no check must not be killed for a switchover, or nil.
func (m *Machine) WhyNotKill(now time.Duration) error {
	switch s := m.server; {
	case m.role.epoch == 0 || m.failover.decided:
		return nil
	case s.LockedOut:
		return errors.New(LoginRefusedText + " to demote it; check database.password_file")
	case s.checkedAt == 0 || s.Up || s.Process != dbstate.ProcessRuns:
		return nil
	case !m.ledger.standbyCanServeAfterReplay():
		return errors.New("the database server is not responding, and no standby can take over")
	case m.stall.localDuration(now) < standbyReportDelay:
		return errors.New("the database server is too busy to respond, and may still be committing")
	}
	return nil
}

// Each flush adds to the log, and so to what the standby lacks. A repeated switchover gets fewer.
func (SwitchoverPrepares) apply(m *Machine, now time.Duration) {
	s := &m.switchovers
	pauseIsOver := s.flushedAt == 0 || now-s.flushedAt >= FlushPause
	if s.lastRefusal == "" || m.ledger.standbyCanServeAtOnce() && pauseIsOver {
		s.flushedAt = now
		m.emit(Flush{})
	}
}

func (SteppedDown) apply(m *Machine, _ time.Duration) { m.role.steppedDown = true }

func (e SwitchoverEnded) apply(m *Machine, now time.Duration) {
	if m.switchovers.lastRefusal = arbiter.Brief(e.Refused); e.Refused != "" {
		m.switchovers.refusals++
		m.notifyIfFactsChanged(now)
	}
}

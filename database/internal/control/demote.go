package control

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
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
	method := m.demotionMethod(e)
	m.emit(Demote{method, m.role.epoch})
	m.rejoin = rejoin{drained: method == Drain}
	m.role.epoch, m.role.neverWritable = 0, false
	m.replacement = replacement{}
}

// demotionMethod lets the first match win.
func (m *Machine) demotionMethod(e DemotionBegan) Method {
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
	case s.at != 0 && !s.Up: // it hangs, and will be killed anyway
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
	deposed := m.role.epoch != 0 && m.role.epoch < d.Epoch || m.MayBeDeposed() && d.Fork(self) != "" && !d.IsOrdinary(self)
	return d.IsDetached() && !deposed
}

const (
	// FlushPause is the least time between two flushes for a switchover that is repeated.
	FlushPause = time.Minute
	// witnessDelay is how long the standby may take to report that it has received a commit.
	witnessDelay = proof.Standstill + 2*proof.Every
)

// ErrNotServing says that the server is down or no longer the primary, so no client is left to spare.
var ErrNotServing = errors.New("the server is not an active primary")

type switchovers struct {
	refusals uint64
	refused  string // why the last one was, until one succeeds
	flushed  time.Duration
}

// Handover names the epoch that a switchover ends, and the standby that it waits for.
type Handover struct {
	Epoch   uint64
	Standby dbstate.Peer // zero if there is nobody to wait for
}

// PlanSwitchover refuses a switchover that can't succeed, unless it is forced.
func (m *Machine) PlanSwitchover(forced, needsStandby bool) (Handover, error) {
	standby, paired := m.ledger.member(m.ledger.Data.Partner)
	switch {
	case !m.writes():
		return Handover{}, nil
	case m.ledger.CutOff && !forced:
		return Handover{}, errors.New("there is no quorum")
	case !paired && needsStandby && !forced:
		return Handover{}, errors.New("there is no synchronous standby")
	}
	return Handover{m.role.epoch, standby.Peer}, nil
}

// WhyPointless says why a switchover should stop waiting, or nil. A [Tick] must precede it.
func (m *Machine) WhyPointless(now time.Duration, h Handover) error {
	standby, _ := m.ledger.member(h.Standby.Node)
	switch s := m.server; {
	case m.Fault(now) != "" && !m.HandsOver() || m.ledger.Epoch != h.Epoch || !s.Up && (s.Process == dbstate.ProcessGone || s.stop.Ordered):
		return ErrNotServing
	case !standby.Alive:
		return fmt.Errorf("%s is not responding", standby.Node)
	case m.ledger.Data.Partner != standby.Node:
		why := m.ledger.whyNotStandby(m.facts(now), standby)
		return errors.New(strings.TrimSuffix(standby.Node+" is no longer the synchronous standby: "+why, ": "))
	case s.stop.Ordered && m.ledger.standbyLags():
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
	case s.at == 0 || s.Up || s.Process != dbstate.ProcessRuns:
		return nil
	case !m.ledger.standbyIsAble():
		return errors.New("the database server is not responding, and no standby can take over")
	case m.stall.duration(now) < witnessDelay:
		return errors.New("the database server is too busy to respond, and may still be committing")
	}
	return nil
}

// Each flush adds to the log, and so to what the standby lacks. A repeated switchover gets fewer.
func (SwitchoverPrepares) apply(m *Machine, now time.Duration) {
	if s := &m.switchovers; s.refused == "" || m.ledger.standbyKeepsUp() && (s.flushed == 0 || now-s.flushed >= FlushPause) {
		s.flushed = now
		m.emit(Flush{})
	}
}

func (e SwitchoverEnded) apply(m *Machine, now time.Duration) {
	if m.switchovers.refused = arbiter.Brief(e.Refused); e.Refused != "" {
		m.switchovers.refusals++
		m.announce(now)
	}
}

package control

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/hold"
	"github.com/solevip/solevip/database/internal/syncset"
)

// TaskLimit is how long one upkeep task may run.
const TaskLimit = 5 * time.Second

// taskInterval is the least time between two starts of a task.
func taskInterval(task dbstate.Task) time.Duration {
	if task == dbstate.RecordEvents {
		return 10 * time.Second
	}
	return 250 * time.Millisecond
}

// Upkeep schedules the tasks of the upkeep lane. The zero value is ready.
type Upkeep struct {
	Acks  syncset.Tracker
	tasks map[dbstate.Task]taskRun

	paused            bool   // the server is being made read-only
	lastOutdatedCheck uint64 // the checks up to this one began before the last pause ended
}

// taskRun is the latest run of a task.
type taskRun struct {
	running bool
	nextAt  time.Duration // the earliest start of another
	proof   syncset.Proof
}

// scheduleUpkeep doesn't depend on the role lane or on maintenance: a foreign replica must be evicted
// whatever else is going on.
func (m *Machine) scheduleUpkeep(now time.Duration) {
	for _, task := range m.server.Due {
		inVain := task == dbstate.ReleaseCommits && m.standbyIsReceivingBacklog(now) // no acknowledgement was lost
		if !inVain && m.mayRunTask(task) && m.upkeep.Begin(now, task) {
			m.emit(RunTask{task})
		}
		if task == dbstate.Confirm && m.server.Unsure == "" {
			m.emit(SetTimer{ConfirmTimer, syncset.ConfirmGrace + time.Millisecond})
		}
	}
	m.scheduleGapMark(now)
}

// mayRunTask reports whether a task may start now. It keeps tasks from a server that may have been
// demoted: they can write in spite of read-only, which would be an errant transaction.
func (m *Machine) mayRunTask(task dbstate.Task) bool {
	switch {
	case task == dbstate.EndOwnSessions:
		return true
	case m.upkeep.paused || m.server.checkNumber <= m.upkeep.lastOutdatedCheck:
		return false
	case task == dbstate.SyncSlots: // it commits nothing
		return m.ledger.Data.Primary != "" && !m.ledger.Data.IsDetached()
	case !m.server.Writable:
		return false
	case m.ledger.Data.IsDetached():
		return task == dbstate.CancelWaits && m.steps.last == DisableSync
	case task == dbstate.RecordEvents && m.Never && !m.server.Waits: // its commit could meet the wait that is being set
		return false
	case task == dbstate.RecordEvents || task == dbstate.AcceptOffers || task == MarkGapTask: // they commit rows
		return m.isActivePrimary()
	case task == dbstate.LetMembersIn: // an outdated ledger may not show the standby
		return m.isActivePrimary() && m.ledger.isPrimary() && !m.ledger.CutOff && !m.hasPendingProposal()
	case task == dbstate.UnlockAccounts && m.MayBeDeposed() && !m.ledger.Failsafe: // an evicted replica would return
		return false
	case task == dbstate.CancelWaits: // otherwise somebody else has switched the wait off
		return !m.Never && m.HoldLedger() == hold.Alone
	case m.ledger.Data.Primary == "": // after a restart without a quorum
		return m.role.epoch != 0
	}
	return m.ledger.isPrimary()
}

func (UpkeepPaused) apply(m *Machine, _ time.Duration) { m.upkeep.paused = true }

func (m *Machine) resumeUpkeep() {
	if m.upkeep.paused {
		m.upkeep.paused, m.upkeep.lastOutdatedCheck = false, m.server.lastBegunCheck
		m.upkeep.Expedite(dbstate.RecordEvents)
	}
}

func (e TaskEnded) apply(m *Machine, _ time.Duration) {
	if m.upkeep.Ended(e.Task, e.Succeeded) && m.server.Unsure != "" {
		m.emit(CheckNow{})
	}
	if e.Task == MarkGapTask {
		m.finishGapMark(e.Succeeded)
	}
}

// Observe adds the tracker's verdict to a check. The result lists all tasks that are due.
func (u *Upkeep) Observe(now time.Duration, s dbstate.State, members []dbstate.Peer) dbstate.State {
	v := u.Acks.Observe(now, s)
	s.Unsure, s.Due = cmp.Or(s.Unsure, v.Unsure), append(v.Tasks, s.Due...)
	if v.Broken != "" {
		s.Problems = append(slices.Clip(s.Problems), dbstate.Problem{Code: v.Broken, Text: v.Unsure, Breaks: true})
	}
	if v.Silent {
		s.Answering = slices.DeleteFunc(slices.Clone(s.Answering), func(at netip.Addr) bool {
			return slices.ContainsFunc(members, func(m dbstate.Peer) bool { return m.Address.Addr().Unmap() == at.Unmap() })
		})
	}
	return s
}

// Begin reports whether a task that is due starts now. The caller must then call [Upkeep.Ended].
func (u *Upkeep) Begin(now time.Duration, task dbstate.Task) bool {
	if last := u.tasks[task]; last.running || now < last.nextAt {
		return false
	}
	if u.tasks == nil {
		u.tasks = map[dbstate.Task]taskRun{}
	}
	u.tasks[task] = taskRun{running: true, nextAt: now + taskInterval(task), proof: u.Acks.BeginQuery(now)}
	return true
}

// Ended takes the end of a task, and reports whether a new check would show a result.
func (u *Upkeep) Ended(task dbstate.Task, succeeded bool) (recheck bool) {
	run := u.tasks[task]
	run.running = false
	u.tasks[task] = run
	if succeeded && task == dbstate.Confirm {
		u.Acks.Proved(run.proof)
	}
	if succeeded && task == dbstate.Evict {
		u.Expedite(dbstate.Confirm)
	}
	return succeeded && (task == dbstate.Evict || task == dbstate.Confirm)
}

// Expedite lets a task start as soon as it is due.
func (u *Upkeep) Expedite(task dbstate.Task) {
	if run, known := u.tasks[task]; known {
		run.nextAt = 0
		u.tasks[task] = run
	}
}

// Package control decides what the keeper does.
package control

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/syncset"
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
}

// taskRun is the latest run of a task.
type taskRun struct {
	running bool
	next    time.Duration // the earliest start of another
	proof   syncset.Proof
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
	if last := u.tasks[task]; last.running || now < last.next {
		return false
	}
	if u.tasks == nil {
		u.tasks = map[dbstate.Task]taskRun{}
	}
	u.tasks[task] = taskRun{running: true, next: now + taskInterval(task), proof: u.Acks.BeginQuery(now)}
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
		run.next = 0
		u.tasks[task] = run
	}
}

package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// The simulated driver only reports who acknowledges, and performs tasks. The keeper's tracker decides.

// upkeep is the state of a server's process that concerns acknowledgements.
type upkeep struct {
	acks          dbstate.Acks  // the marks
	acksLostUntil time.Duration // the standby receives, and its acknowledgements don't arrive
	tasks         []runningTask
	onPair        func() // is called when a EnableSync begins
}

type runningTask struct {
	by        *Process
	name      dbstate.Task
	cancelled func() error
}

func (s *Server) showAcks(state *dbstate.State) {
	if !s.writable {
		return
	}
	acks := s.acks
	acks.Process, acks.Displaces = fmt.Sprint(s.runCount), s.n.w.plan.Displaces
	acks.Stuck = len(s.commits) > 0 && (s.n.w.now < s.acksLostUntil || s.data.parted)
	if s.suffersFrom(foreignReplica, timidForeignReplica) {
		acks.Foreign = "the replica at " + conflictingAddress.String()
	}
	state.Acks = &acks
}

// evict ends the blunder of a foreign replica that can be kept out.
func (s *Server) evict() {
	if s.suffersFrom(timidForeignReplica) {
		s.note("evicts the foreign replica")
		s.endBlunders(timidForeignReplica)
		s.doubted = len(s.log)
		s.acks.Evicted++
	}
}

// standbyHas reports whether the standby says that it has received the log up to a position.
func (s *Server) standbyHas(position int) bool {
	r := s.data.named(s.expected.Standby.Node)
	return r != nil && slices.Contains(s.replicas(), r) && len(r.log)+len(r.received) >= position
}

func (d *statements) Upkeep(ctx context.Context, task dbstate.Task) error {
	s, logged := d.s, -1
	return d.until(ctx, "upkeep "+string(task), func() (bool, error) {
		if logged < 0 {
			logged = len(s.log)
			s.tasks = append(s.activeTasks(), runningTask{d.p, task, ctx.Err})
		}
		switch {
		case !s.writable:
			return true, errClosed
		case task == dbstate.LetMembersIn:
			d.letIn()
		case task == dbstate.Evict:
			if s.evict(); s.suffersFrom(foreignReplica) {
				return true, errors.New("the foreign replica connects again")
			}
		case !s.standbyHas(logged):
			return false, nil
		case task == dbstate.Confirm && logged >= s.doubted:
			s.doubted = 0
		case task == dbstate.ReleaseCommits:
			s.end(logged)
		}
		return true, nil
	})
}

func (s *Server) activeTasks() []runningTask {
	s.tasks = slices.DeleteFunc(s.tasks, func(t runningTask) bool { return t.cancelled() != nil })
	return s.tasks
}

// judgeUpkeepEnded is the invariant that no task goes on beside a demotion.
func (s *Server) judgeUpkeepEnded(p *Process) {
	for _, t := range s.activeTasks() {
		if t.by == p {
			s.n.w.fail("upkeep", "%s demotes its server while the task %s runs", s.n.name, t.name)
		}
	}
}

// judgeEviction is the invariant that a foreign replica doesn't keep acknowledging on a primary that
// its daemon can check.
func (s *Server) judgeEviction() {
	for _, b := range s.blunders {
		switch {
		case b.kind != timidForeignReplica:
		case !s.waits:
			b.began = s.n.w.now
		case s.n.w.known(max(b.began, s.unwatched)):
			s.n.w.fail("eviction", "a foreign replica has acknowledged commits of %s since %v", s.n.name, b.began)
		}
	}
}

var ackStories = []story{
	{"a foreign replica connects during maintenance", spoilable(), foreignInMaintenance},
	{"a foreign replica connects while a step is blocked", spoilable(never, twoMembers), foreignBesideBlockedStep},
	{"the standby is kept although it can't confirm", spoilable(never, twoMembers), staysUnconfirmed},
	{"no replica can confirm", spoilable(never), noReplicaConfirms},
	{"a displaced standby that can't confirm is dropped", spoilable(never, displaces), staysUnconfirmed},
	{"acknowledgements are lost", spoilable(never), acksAreLost},
	{"the primary is demoted during a task", spoilable(never), demotedDuringTask},
}

func TestAcknowledgementStories(t *testing.T) { playAll(t, ackStories, *seeds/10) }

func displaces(p *Plan)  { p.Displaces = true }
func twoMembers(p *Plan) { p.Members = 2 }

func foreignInMaintenance(w *World) {
	if primary, standby, ok := w.proved(); ok {
		standby.n.maintain(time.Hour)
		w.runTo(w.now + 3*time.Second)
		primary.misconfigure(timidForeignReplica, 0)
		w.runTo(w.now + 10*time.Second)
	}
}

// foreignBesideBlockedStep restarts the standby. Adding it again then waits for an acknowledgement.
func foreignBesideBlockedStep(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	standby.die("crashes")
	primary.onPair = func() {
		primary.onPair = nil
		w.data[0].part(time.Minute)
		primary.misconfigure(timidForeignReplica, 0)
	}
	w.awaits("the standby is added again", func() bool { return primary.onPair == nil })
	w.runTo(w.now + 10*time.Second)
}

// staysUnconfirmed has a foreign replica acknowledge while the standby is cut off.
func staysUnconfirmed(w *World) {
	primary, _, ok := w.proved()
	if !ok {
		return
	}
	d := w.data[0]
	d.part(20 * time.Second)
	primary.misconfigure(timidForeignReplica, 0)
	w.runTo(w.now + 15*time.Second)
	if dropped := d.record.Data.Standby == ""; dropped != w.plan.Displaces {
		w.fail("promise", "the standby can't confirm commits, and is dropped: %v", dropped)
	}
	w.runTo(w.now + 5*time.Second)
	w.proved()
}

// noReplicaConfirms also plays three members. The primary may then begin to replace its silent standby
// before the third member reports that it is cut off too. Commits must keep waiting either way.
func noReplicaConfirms(w *World) {
	primary, _, ok := w.proved()
	if !ok {
		return
	}
	w.data[0].part(20 * time.Second)
	primary.misconfigure(timidForeignReplica, 0)
	w.runTo(w.now + 5*time.Second)
	ended := primary.ended
	if w.runTo(w.now + 14*time.Second); primary.ended != ended || !primary.waits {
		w.fail("promise", "commits end although no replica can confirm them")
	}
	w.runTo(w.now + time.Second)
	w.proved()
}

func acksAreLost(w *World) {
	primary, _, ok := w.proved()
	if !ok {
		return
	}
	primary.acksLostUntil = w.now + time.Minute
	w.runTo(w.now + 2*time.Second)
	logged := len(primary.log)
	if w.runTo(w.now + 8*time.Second); primary.ended < logged {
		w.fail("liveness", "commits that the standby has received still wait")
	}
}

// demotedDuringTask stops the daemon while a task waits for a standby that is cut off.
func demotedDuringTask(w *World) {
	if primary, _, ok := w.proved(); ok {
		w.data[0].part(time.Minute)
		w.runTo(w.now + 2*time.Second)
		primary.n.stopAndStart()
		w.runTo(w.now + 40*time.Second)
	}
}

const (
	trackerFile = "database/internal/syncset/tracker.go"
	upkeepFile  = "database/internal/control/upkeep.go"
)

var ackMistakes = []mistake{
	{name: "a foreign replica is not evicted", in: spoilable(), play: harmless, edits: []edit{{
		trackerFile, "if !t.onlyStandbyAcknowledges() {", "if !planted && !t.onlyStandbyAcknowledges() {",
	}}},
	{name: "maintenance suspends evictions", in: spoilable(), play: foreignInMaintenance, edits: []edit{{
		upkeepFile, "case m.upkeep.paused ||", "case planted && m.ledger.Maintenance || m.upkeep.paused ||",
	}}},
	{name: "an eviction waits for a blocked step", in: spoilable(never, twoMembers), play: foreignBesideBlockedStep, edits: []edit{{
		"database/internal/control/choose.go", "\tm.scheduleUpkeep(now)\n", "if !planted || e.RoleLaneFree {\n m.scheduleUpkeep(now)\n}\n",
	}}},
	{name: "a confirmation counts before its answer", in: spoilable(never, displaces), play: staysUnconfirmed, edits: []edit{{
		upkeepFile, "\tif u.tasks == nil {", "if planted {\n u.Acks.Proved(u.Acks.BeginQuery(now))\n}\n\tif u.tasks == nil {",
	}}},
	{name: "commits stay unconfirmed without a limit", in: spoilable(never, displaces), play: staysUnconfirmed, edits: []edit{{
		trackerFile, "if setsDeadline &&", "if !planted && setsDeadline &&",
	}}},
	{name: "a lost acknowledgement is awaited for ever", in: spoilable(never), play: acksAreLost, edits: []edit{{
		"database/internal/syncset/release.go", "case !seen.Stuck:", "case planted || !seen.Stuck:",
	}}},
	{name: "upkeep goes on beside a demotion", in: spoilable(never), play: demotedDuringTask, edits: []edit{{
		"database/demote.go", "error {\n\tk.endUpkeep(ctx)\n", "error {\nif !planted {\n k.endUpkeep(ctx)\n}\n",
	}}},
}

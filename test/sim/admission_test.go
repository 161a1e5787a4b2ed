package sim

import (
	"context"
	"time"
)

// New connections wait during a demotion. They must do so before a planned move shuts the server
// down, and must no longer do so on a holder that serves.

// admission is a daemon's way to stop new connections to a group's addresses.
type admission struct {
	p     *Process
	group string
}

func (a admission) Suspend(context.Context)              { a.set(true) }
func (a admission) Close()                               { a.set(true) }
func (a admission) Resume()                              { a.set(false) }
func (a admission) Prepare(context.Context, func() bool) {}

func (a admission) set(suspended bool) {
	a.p.tell("database", func() {
		if up := a.p.n.kernel.up[a.group]; up != nil {
			up.suspended = suspended
		}
	})
}

// judgeAdmission is called when a planned move begins to shut a server down.
func (s *Server) judgeAdmission() {
	if up := s.n.kernel.up[s.data.group]; up != nil && !up.suspended {
		s.n.w.fail("planned move", "%s demotes its server while new connections reach it", s.n.name)
	}
}

// drainFails has a switchover cancelled while new connections wait.
func drainFails(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	primary.drainFails = true
	w.switchover(primary.n, standby.n, "g1")
	w.runTo(w.now + 2*time.Second)
	if primary.drainFails || !primary.writable {
		w.fail("planned move", "the switchover of %s was not cancelled in its drain", primary.n.name)
	}
	w.awaitsWell()
}

var admissionMistakes = []mistake{
	{name: "new connections go on waiting after a cancelled move", in: spoilable(), play: drainFails, edits: []edit{{
		"database/demote.go", "} else {\n\t\t\tk.o.Admission.Resume()", "} else if !planted {\n\t\t\tk.o.Admission.Resume()",
	}}},
	{name: "new connections reach a server that shuts down", in: spoilable(), play: movesAtOnce, edits: []edit{{
		"database/switchover.go", "\tadmission := s.k.o.Admission\n",
		"admission := s.k.o.Admission\nif planted {\n admission = openAdmission{}\n}\n",
	}}},
}

package claim

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Inspected is what this node has found out about the group's services. The other members learn it
// from [Machine.ServiceNotes].
type Inspected struct {
	// ExtraStart and ExtraStop are how much longer the services may take here than the file says.
	ExtraStart, ExtraStop time.Duration
	// Epoch is the last one in which this process saw, during a maintenance, whether the services
	// ran; or 0. Stopped says that one did not, although this node had not stopped it.
	Epoch   uint64
	Stopped bool
}

func (Inspected) event() {}

// grace is [Config.Grace] for a node whose units may have their own time-outs.
func (f *facts) grace(node string) time.Duration {
	return f.cfg.Grace + f.rec.Nodes[node].ServiceNotes(f.cfg.Group).ExtraStop
}

// patience is the same for [Config.Patience], which covers two attempts on this node.
func (m *Machine) patience() time.Duration { return m.cfg.Patience + 2*m.inspected.ExtraStop }

// ServiceNotes are what this node must report, given the newest record. A process that has not seen
// the services repeats its node's last report of a stop, even in its registration. So that report
// outlives restarts and reboots.
func (m *Machine) ServiceNotes(r arbiter.Record) arbiter.ServiceNotes {
	notes := arbiter.ServiceNotes{ExtraStart: m.inspected.ExtraStart, ExtraStop: m.inspected.ExtraStop}
	if !r.Maintenance.On {
		return notes
	}
	epoch := r.Groups[m.cfg.Group].Epoch
	stopped := r.Nodes[m.cfg.Self.Node].ServiceNotes(m.cfg.Group).StoppedIn == epoch
	if m.inspected.Epoch == epoch {
		stopped = m.inspected.Stopped
	}
	if stopped {
		notes.StoppedIn = epoch
	}
	return notes
}

// stopReported reports whether the ledger knows if the group was stopped here. A release waits for
// that, because a peer takes a free group at once.
func (m *Machine) stopReported() bool {
	return !m.rec.Maintenance.On || m.ServiceNotes(m.rec).StoppedIn == m.rec.Nodes[m.cfg.Self.Node].ServiceNotes(m.cfg.Group).StoppedIn
}

// WhyKeptStopped says why no node may take a group until the maintenance ends, or is zero. The
// target of a switchover may. That excludes groups with a database, where a mere stop of the server
// requests a switchover.
func WhyKeptStopped(r arbiter.Record, group string, switchover bool) problem.Problem {
	if !r.Maintenance.On {
		return problem.Problem{}
	}
	g := r.Groups[group]
	last := cmp.Or(g.Holder.Node, g.Previous)
	if g.Epoch == 0 || r.Nodes[last].ServiceNotes(group).StoppedIn != g.Epoch || switchover && !g.Data.Known() {
		return problem.Problem{}
	}
	return problem.Problem{
		Code: problem.StoppedInMaintenance, Group: group, Node: last,
		What:   "a service was stopped on " + last + " during the maintenance, so no node starts the group",
		Remedy: "to start it", Command: problem.Solevip("maintenance", "off"),
	}
}

func (f *facts) keptStopped() reason {
	return reasonOf(WhyKeptStopped(f.rec, f.fromName, f.from.Next == f.cfg.Self.Node))
}

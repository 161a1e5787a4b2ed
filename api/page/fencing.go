package page

import (
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/tasks"
	"github.com/solevip/solevip/internal/problem"
)

// target is a member and whether it can be fenced.
type target struct {
	api.Machine
	mark
	Failed bool   // the last fence did, and a group waits for it
	Cause  string // of that failure
	// Unchecked is why nothing is said of its devices, or why their check doesn't count.
	Unchecked string
	// Works and Broken name the other nodes whose last check of its devices succeeded, or failed.
	Works, Broken string
}

// fenceable reports whether a node may hold a group that is protected by fencing.
func fenceable(s api.Status, n api.Machine) bool {
	return n.Role == "member" && slices.ContainsFunc(s.Groups, func(g api.Group) bool {
		return g.Protection == "fence" && (len(g.Members) == 0 || slices.Contains(g.Members, n.Name))
	})
}

func newTarget(s api.Status, n api.Machine) target {
	t := target{Machine: n, mark: reach(s, n), Works: listed(checkedBy(s, n.Name, true)), Broken: listed(checkedBy(s, n.Name, false))}
	if t.Failed = len(tasks.BlockedBy(s, n.Name)) > 0; t.Failed {
		last, _ := s.LastFailed(n.Name)
		t.Cause = brief(problem.Reword(last.Cause()))
	}
	switch t.mark {
	case none:
		t.Unchecked, t.FencePaths, t.Works = n.State(), nil, ""
	case todo:
		t.Unchecked = "the machine is locked, so a fence would be refused"
	case unknown:
		t.Unchecked = "no running member has checked its fence devices"
	}
	return t
}

// fencing answers whether the members can be fenced. It is green only for two or more that run.
func fencing(s api.Status) (answer, []target) {
	var all []target
	of := map[mark][]string{}
	for _, n := range s.Nodes {
		if fenceable(s, n) {
			t := newTarget(s, n)
			all, of[t.mark] = append(all, t), append(of[t.mark], t.Name)
		}
	}
	switch {
	case len(s.Groups) == 0:
		return answer{mark: none, Text: "This node only votes, and fences no other node"}, nil
	case len(all) == 0:
		return answer{mark: none, Text: "Fencing is not used", More: "No group here has protection: fence."}, nil
	case len(all) == 1:
		return answer{mark: none, Text: "There is no other member to fence"}, nil
	case !s.Quorum:
		return answer{mark: unknown, Text: "Without a quorum, " + s.Node + " can't fence any node"}, nil
	case s.Maintenance != nil:
		left := span(time.Duration(s.Maintenance.LeftMS) * time.Millisecond)
		return answer{mark: todo, Text: "Maintenance mode: fencing is paused for another " + left, More: "Maintenance is on. If a holder crashes now, its groups stay down."}, all
	case len(of[no]) > 0:
		return answer{mark: no, Text: listed(of[no]) + " can't be fenced"}, all
	case len(of[todo]) > 0:
		return answer{mark: todo, Text: listed(of[todo]) + " can't be fenced while locked"}, all
	case s.Failsafe():
		return answer{mark: todo, Text: "No node is fenced while failsafe mode keeps the VIP up without a quorum"}, all
	case len(of[none]) == len(all):
		return answer{mark: todo, Text: "No member is in contact with the cluster, so none can fence another"}, all
	case len(of[none]) == len(all)-1:
		return answer{mark: todo, Text: listed(slices.Concat(of[yes], of[unknown])) + " is the only member that is running: if it fails, no node can fence it and take over"}, all
	case len(of[unknown]) > 0:
		return answer{mark: unknown, Text: "Not known yet whether " + listed(of[unknown]) + " can be fenced: waiting for a check of the fence devices"}, all
	}
	return answer{mark: yes, Text: listed(of[yes]) + " can be fenced"}, all
}

// FencePath reports whether a node's fence devices work, by the checks of all nodes and by the last
// fence. One failure outweighs all successes. It is nil when nothing is known, and never true of a
// node that does not beat.
func FencePath(s api.Status, n api.Machine) *bool {
	switch {
	case len(tasks.BlockedBy(s, n.Name)) > 0 || len(checkedBy(s, n.Name, false)) > 0 || n.FencePathOK != nil && !*n.FencePathOK:
		return new(false)
	case !tasks.Running(n):
		return nil
	case len(checkedBy(s, n.Name, true)) > 0:
		return new(true)
	}
	return n.FencePathOK
}

// reach is whether some level of a node's devices would work, or else its watchdog.
func reach(s api.Status, n api.Machine) mark {
	noDevice := func(p api.Problem) bool { return p.Code == problem.NoFenceDevice && p.Node == n.Name }
	locked := func(p api.Problem) bool { return p.Code == problem.FenceLocked && p.Node == n.Name }
	switch ok := FencePath(s, n); {
	case ok != nil && !*ok || slices.ContainsFunc(s.Problems, noDevice):
		return no
	case !tasks.Running(n):
		return none
	case slices.ContainsFunc(s.Problems, locked):
		return todo
	case ok != nil || n.Watchdog != nil && n.Watchdog.Armed && n.Watchdog.Evidence:
		return yes
	}
	return unknown
}

package page

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
)

// beating are the nodes that this one hears by the ledger, and the others.
func beating(s api.Status) (heard, silent []string) {
	for _, n := range s.Nodes {
		if n.BeatAgeMS < 0 || n.Silent || n.Fenced {
			silent = append(silent, n.Name)
		} else {
			heard = append(heard, n.Name)
		}
	}
	return heard, silent
}

// quorum answers the second question.
func quorum(s api.Status) answer {
	heard, silent := beating(s)
	switch {
	case !s.Protected():
		return answer{mark: none, Text: "No quorum is needed", More: "VRRP alone decides: no group has a lease."}
	case s.OtherLedger:
		return answer{mark: no, Text: "The file names another ledger", More: fmt.Sprintf("%s doesn't belong to it. It takes no group, and fences nobody.", s.Node)}
	case !s.Quorum:
		return answer{mark: no, Text: "No quorum here", More: fmt.Sprintf("%s can't reach a majority. It takes no group, and drops its addresses when their lease ends.", s.Node)}
	}
	a := answer{mark: yes, Text: "There is a quorum", More: fmt.Sprintf("%d of %d nodes respond", len(heard), len(s.Nodes))}
	if len(silent) > 0 {
		a.More += fmt.Sprintf("; %s %s not", listed(silent), plural(len(silent), "does", "do"))
	}
	if s.Leader != "" {
		a.More += fmt.Sprintf(". %s leads the ledger", s.Leader)
	}
	a.More += "."
	return a
}

// target is a member and whether it can be fenced.
type target struct {
	api.Machine
	mark
	Failed bool   // the last fence did, and a group waits for it
	Cause  string // of that failure
	// Works and Broken name the other nodes whose last check of its devices succeeded, or failed.
	Works, Broken string
}

// needsFence reports whether any group is protected by fencing.
func needsFence(s api.Status) bool {
	return slices.ContainsFunc(s.Groups, func(g api.Group) bool { return g.Protection == "fence" })
}

// targets are the members. A node doesn't check its own devices, and an arbiter checks none, so
// those are left out unless another node has published a check.
func targets(s api.Status, arbiter bool) []target {
	var out []target
	for _, n := range s.Nodes {
		t := target{Machine: n, mark: reach(s, n), Works: listed(checkedBy(s, n.Name, true)), Broken: listed(checkedBy(s, n.Name, false))}
		if n.Role != "member" || t.mark == unknown && (arbiter || n.Name == s.Node) {
			continue
		}
		if t.Failed = len(blocked(s, n.Name)) > 0; t.Failed {
			last, _ := s.LastFailed(n.Name)
			t.Cause = brief(last.Cause())
		}
		out = append(out, t)
	}
	return out
}

// fencing answers the third question.
func fencing(s api.Status) (answer, []target) {
	arbiter := slices.ContainsFunc(s.Nodes, func(n api.Machine) bool { return n.Name == s.Node && n.Role == "arbiter" })
	all := targets(s, arbiter)
	of := map[mark][]string{}
	for _, t := range all {
		of[t.mark] = append(of[t.mark], t.Name)
	}
	switch {
	case !needsFence(s):
		return answer{mark: none, Text: "Fencing is not used", More: "No group here has protection: fence."}, nil
	case len(all) == 0 && arbiter:
		return answer{mark: none, Text: "Ask a member whether fencing works", More: s.Node + " only votes, and no member has reported a check."}, nil
	case len(all) == 0:
		return answer{mark: none, Text: "There is no other member to fence"}, nil
	case s.Maintenance != nil:
		left := span(time.Duration(s.Maintenance.LeftMS) * time.Millisecond)
		return answer{mark: todo, Text: "Fencing is paused for another " + left, More: "Maintenance is on. If a holder crashes now, its groups stay down."}, all
	case len(of[no]) > 0:
		return answer{mark: no, Text: listed(of[no]) + " can't be fenced"}, all
	case len(of[unknown]) > 0:
		return answer{mark: unknown, Text: "Not known yet whether " + listed(of[unknown]) + " can be fenced"}, all
	}
	a := answer{mark: yes, Text: listed(of[yes]) + " can be fenced"}
	if !arbiter && !slices.Contains(of[yes], s.Node) {
		a.More = "No running member has reported whether it can fence " + s.Node + "."
	}
	return a, all
}

// FencePath reports whether a node's fence devices work, by the checks of all nodes and by the last
// fence. One failure outweighs all successes. It is nil when nothing is known.
func FencePath(s api.Status, n api.Machine) *bool {
	switch {
	case len(blocked(s, n.Name)) > 0 || len(checkedBy(s, n.Name, false)) > 0:
		return new(false)
	case n.FencePathOK == nil && len(checkedBy(s, n.Name, true)) > 0:
		return new(true)
	}
	return n.FencePathOK
}

// reach is whether some level of a node's devices would work, or else its watchdog.
func reach(s api.Status, n api.Machine) mark {
	switch ok := FencePath(s, n); {
	case ok != nil && !*ok:
		return no
	case ok != nil || n.Watchdog != nil && n.Watchdog.Evidence:
		return yes
	}
	return unknown
}

// fencerOf is who is fencing a node now, or "".
func fencerOf(s api.Status, node string) string {
	for _, f := range s.Fences {
		if f.State == "open" && f.Target == node {
			return f.By
		}
	}
	return ""
}

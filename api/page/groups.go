package page

import (
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// line is a verdict, and the groups that share it.
type line struct {
	answer
	Groups []group
}

// group is what is shown below a verdict.
type group struct {
	api.Group
	Since moment
}

// At lists the addresses, which is what people come with.
func (g group) At() string { return listed(g.Endpoints()) }

// Moving says where a group that is still up is about to go.
func (g group) Moving() string {
	if g.Held && g.Next != "" && g.Next != g.Holder {
		return "moving to " + g.Next
	}
	return ""
}

// unfolded is how many groups get a line each: the tasks must not be far below.
const unfolded = 12

func markOf(state api.State) mark {
	switch state {
	case api.StateReady:
		return yes
	case api.StateNoFailover:
		return todo
	case api.StateDown:
		return no
	}
	return unknown
}

// lines are the verdicts, the worst first. There is always one.
func lines(s api.Status, now time.Time) []line {
	if len(s.Groups) == 0 {
		a := answer{mark: none, Text: "No groups here"}
		if len(s.VirtualServers) == 0 {
			a.More = "This cluster keeps the ledgers of other clusters."
		}
		return []line{{answer: a}}
	}
	var out []line
	index := map[string]int{} // by the verdict's words
	for _, g := range s.Groups {
		words := g.Verdict.Text("", "")
		if _, seen := index[words]; !seen || len(s.Groups) <= unfolded {
			index[words] = len(out)
			out = append(out, line{})
		}
		shown := group{Group: g}
		if g.Protection == "vrrp" || s.Quorum || g.Failsafe {
			shown.Since = newMoment(g.Since, now)
		}
		out[index[words]].Groups = append(out[index[words]].Groups, shown)
	}
	for i, l := range out {
		var names []string
		for _, g := range l.Groups {
			names = append(names, g.Name)
		}
		v := l.Groups[0].Verdict
		out[i].answer = answer{mark: markOf(v.State), Text: problem.Reword(v.Text(listed(names), plural(len(names), "is", "are")))}
	}
	slices.SortStableFunc(out, func(a, b line) int { return rank(a.mark) - rank(b.mark) })
	return out
}

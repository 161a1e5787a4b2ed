package page

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/tasks"
	"github.com/solevip/solevip/internal/problem"
)

// Task is a problem as it is shown.
type Task struct {
	Text    string // what is wrong, its code, and the remedy; if there is a command, it leads up to that
	Command string // ready to paste; "" if no command does it
	RunOn   string // the node on which to run it; "" for any
	Passing bool   // it is expected to end by itself
}

// Lead is the text before the command.
func (t Task) Lead() string {
	if t.Command == "" {
		return t.Text
	}
	return t.Text + ":"
}

// CommandAt is the command for a reader who is logged in on a node. If it must run on another one, a
// comment of the shell says so.
func (t Task) CommandAt(node string) string {
	if t.Command == "" || t.RunOn == "" || t.RunOn == node {
		return t.Command
	}
	return t.Command + "  # on " + t.RunOn
}

// tasksOf words the problems of a status, in their order.
func tasksOf(s api.Status) []Task {
	var out []Task
	others := reporters(s)
	for _, t := range tasks.Of(s) {
		text := t.What
		switch {
		case namesNode(t.Code) && t.Node != "" && t.Node == t.ReportedBy:
		case t.ReportedBy != "" && (t.Code == problem.FenceUnverified || t.Code == problem.NotSetUp): // true on every node
		case t.ReportedBy != "" && t.ReportedBy != s.Node:
			text = "on " + listed(append([]string{t.ReportedBy}, without(others[t.String()], t.ReportedBy)...)) + ": " + text
		case t.ReportedBy == "" && t.OnlyGroups:
			text = listed(t.Groups) + ": " + text // a verdict's cause does not name its group
		}
		text = problem.Reword(text) + t.Code.Tag()
		if t.Remedy != "" {
			text += "; " + t.Remedy
		}
		out = append(out, Task{text, t.Command, t.RunOn, t.Passing})
	}
	return out
}

// namesNode reports whether the words of such a problem say which node has it.
func namesNode(c api.Code) bool {
	return c.OfDatabase() || c.OfServices() || c == problem.PromoteFailed || c == problem.DemoteFailed || c == problem.FileRefused ||
		c == problem.AdvertsUnheard || c == problem.StartWouldFail
}

func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(x string) bool { return x == name })
}

// human answers whether somebody has to act. It is green only where all else is.
func (v view) human() answer {
	urgent := len(slices.DeleteFunc(slices.Clone(v.Tasks), func(t Task) bool { return t.Passing }))
	switch flaw := v.flaw(); {
	case urgent == 1:
		return answer{mark: todo, Text: "1 problem needs attention"}
	case urgent > 1:
		return answer{mark: todo, Text: fmt.Sprintf("%d problems need attention", urgent)}
	case len(v.Tasks) > 0:
		return answer{mark: todo, Text: "Nothing to do yet: the state is still changing; check again in a few seconds"}
	case flaw != "":
		return answer{mark: none, Text: "No problem is reported, but " + flaw}
	}
	return answer{mark: yes, Text: "Nothing needs attention"}
}

// flaw is the worst thing that is not green, or "".
func (v view) flaw() string {
	badCheck := func(c check) bool { return c.mark == no }
	badServer := func(s virtualServer) bool {
		return s.mark == no || slices.ContainsFunc(s.Servers, func(r realServer) bool { return r.mark == no })
	}
	switch {
	case v.Lines[0].mark == unknown:
		return v.Node + " doesn't know the state of every group"
	case v.Lines[0].bad():
		return "not every group would survive a failure"
	case v.Quorum.bad():
		return "the ledger would not survive every failure"
	case v.Fencing.bad():
		return "not every member can be fenced"
	case slices.ContainsFunc(v.Databases, func(d database) bool { return d.bad() }):
		return "a database has no synchronous standby that can take over"
	case slices.ContainsFunc(v.Balanced(), badServer):
		return "a real server is down"
	case slices.ContainsFunc(v.Checks, badCheck):
		return "a health check on " + v.Node + " is failing"
	}
	return ""
}

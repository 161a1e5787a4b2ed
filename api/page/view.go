package page

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
)

// mark is an answer at a glance. Each has a sign of its own, so that colour never is the only one.
type mark struct{ Class, Sign string }

var (
	yes     = mark{"yes", "✓"}
	no      = mark{"no", "✕"}
	unknown = mark{"unknown", "?"}
	todo    = mark{"todo", "!"}
	none    = mark{"none", "–"}
)

// rank orders marks, the worst first.
func rank(m mark) int { return slices.Index([]mark{no, todo, unknown, yes, none}, m) }

func (m mark) bad() bool { return m == no || m == todo }

// answer is a mark in words, and a sentence more, if there is one.
type answer struct {
	mark
	Text, More string
}

// view is what the page says of a status.
type view struct {
	api.Status
	Now    time.Time
	Silent string // why the daemon said nothing: then neither does the page

	Lines      []line
	Human      answer
	Tasks      []Task
	Quorum     answer
	Fencing    answer
	Targets    []target
	Changes    []change
	Checks     []check
	Ineligible []string

	Databases []database
	Failbacks []string
}

func newView(s api.Status, now time.Time) view {
	v := view{
		Status: s, Now: now, Lines: lines(s, now), Tasks: tasksOf(s), Quorum: quorum(s),
		Changes: changes(s, now), Checks: checks(s), Ineligible: ineligible(s), Databases: databases(s), Failbacks: failbacks(s, now),
	}
	v.Fencing, v.Targets = fencing(s)
	v.Human = v.human()
	return v
}

// drain has a line on the drain lock, unless that is stuck, and so among the tasks. It has another for
// each drain that waits for running work.
func (v view) drain() (lines []string) {
	if d := v.Status.Drain; d != nil && !d.Stuck {
		line := d.Text() + " (since " + Ago(d.Since, v.Now) + ")"
		if d.Awaits != "" {
			line += "; " + d.Awaits
		}
		lines = append(lines, line)
	}
	for _, n := range v.Status.Nodes {
		if n.DrainAwaits != nil {
			lines = append(lines, "the drain of "+n.Name+" waits, because "+n.DrainAwaits.Text())
		}
	}
	return lines
}

// Title is what the browser's tab shows: the worst verdict. Beside a green one it counts the tasks.
func (v view) Title() string {
	name := cmp.Or(v.Cluster, v.Node)
	if v.Silent != "" {
		return fmt.Sprintf("%s No answer from %s – %s", unknown.Sign, v.Node, name)
	}
	worst := v.Lines[0].answer
	switch {
	case worst.mark == none:
		worst = slices.MinFunc([]answer{v.Quorum, v.Human}, func(a, b answer) int { return rank(a.mark) - rank(b.mark) })
	case worst.mark == yes && len(v.Tasks) > 0:
		worst.Text += fmt.Sprintf(" (%d %s)", len(v.Tasks), plural(len(v.Tasks), "problem", "problems"))
	}
	return fmt.Sprintf("%s %s – %s", worst.Sign, brief(worst.Text), name)
}

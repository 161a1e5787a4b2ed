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
func rank(m mark) int { return slices.Index([]mark{no, unknown, todo, yes, none}, m) }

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

	Held    answer
	Bundles []bundle
	Quorum  answer
	Fencing answer
	Targets []target
	Human   answer
	Tasks   []task
	Changes []change
	Checks  []check
	Unfit   []string

	Databases []database
}

func newView(s api.Status, now time.Time) view {
	v := view{Status: s, Now: now, Quorum: quorum(s), Tasks: tasks(s), Changes: changes(s, now), Checks: checks(s), Databases: databases(s)}
	var groups []group
	for _, g := range s.Groups {
		groups = append(groups, newGroup(s, g, now))
	}
	slices.SortStableFunc(groups, func(a, b group) int { return rank(a.mark) - rank(b.mark) })
	v.Held, v.Bundles = held(groups), bundles(groups)
	v.Unfit = unfit(s)
	v.Fencing, v.Targets = fencing(s)
	if len(groups) == 0 && len(s.VirtualServers) > 0 {
		v.Held.More = "" // it is about arbiters
	}
	switch len(v.Tasks) {
	case 0:
		v.Human = answer{mark: yes, Text: "Nothing needs a human"}
	case 1:
		v.Human = answer{mark: todo, Text: "One thing needs a human"}
	default:
		v.Human = answer{mark: todo, Text: fmt.Sprintf("%d things need a human", len(v.Tasks))}
	}
	return v
}

// Title is what the browser's tab shows: the worst of the answers.
func (v view) Title() string {
	worst := slices.MinFunc([]answer{v.Held, v.Quorum, v.Fencing, v.Human}, func(a, b answer) int { return rank(a.mark) - rank(b.mark) })
	if v.Silent != "" {
		worst = answer{mark: unknown, Text: "No answer from " + v.Node}
	}
	return fmt.Sprintf("%s %s – %s", worst.Sign, worst.Text, cmp.Or(v.Cluster, v.Node))
}

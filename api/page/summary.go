package page

import (
	"strings"
	"time"

	"github.com/solevip/solevip/api"
)

// Summary is the top of the page as plain text, so that a terminal can show the same.
type Summary struct {
	// Verdicts has a line for each group, the worst first. Of many groups, those with the same verdict
	// share a line.
	Verdicts []Headline
	// Human answers whether something needs a human, Quorum whether there is one, and Fencing whether
	// the members can be fenced.
	Human, Quorum, Fencing Headline
	// Headlines are the worst of the Verdicts, Quorum, Fencing and Human.
	Headlines  []Headline
	Todo       []Task   // the worst first
	Tasks      []string // the same, each on one line; it ends with the command to type, if there is one
	Ineligible []string // which nodes can't take which groups, and why
	Failbacks  []string // which groups are not on their preferred members, and when they move there
	Drain      []string // who has the drain lock, if any node does
	Changes    []string // the newest first, each with its age
}

// Headline is one answer.
type Headline struct {
	Class      string // yes, no, unknown, todo or none
	Sign, Text string
}

func (a answer) headline() Headline { return Headline{a.Class, a.Sign, a.Text} }

// Summarize returns what the page says of a status.
func Summarize(s api.Status, now time.Time) Summary {
	v := newView(s, now)
	out := Summary{Human: v.Human.headline(), Quorum: v.Quorum.headline(), Fencing: v.Fencing.headline(), Todo: v.Tasks, Ineligible: v.Ineligible, Failbacks: v.Failbacks}
	out.Drain = v.drain()
	for _, l := range v.Lines {
		out.Verdicts = append(out.Verdicts, l.headline())
	}
	out.Headlines = []Headline{out.Verdicts[0], out.Quorum, out.Fencing, out.Human}
	for _, t := range v.Tasks {
		out.Tasks = append(out.Tasks, strings.TrimSpace(t.Lead()+" "+t.CommandAt(s.Node)))
	}
	for _, c := range v.Changes {
		if len(c.Groups) > 0 {
			out.Changes = append(out.Changes, c.At.Ago+" ago: "+c.Who()+" "+c.Text)
		}
	}
	return out
}

// Ago is the age of a time of a status, as the page writes it; "" when the time is unknown.
func Ago(at string, now time.Time) string {
	if m := newMoment(at, now); !m.IsZero() {
		return m.Ago + " ago"
	}
	return ""
}

// Moved names the groups of a change, as the page does.
func Moved(c api.Change) string { return listedOf(c.Groups, c.Count) }

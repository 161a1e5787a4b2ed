package page

import (
	"time"

	"github.com/solevip/solevip/api"
)

// Summary is the top of the page as plain text, so that a terminal can show the same.
type Summary struct {
	// Headlines answer whether the groups are held, whether there is a quorum, whether the members
	// can be fenced, and whether something needs a human.
	Headlines []Headline
	Tasks     []string // each ends with the command to type, if there is one
	Unfit     []string // which nodes can't take which groups, and why
	Changes   []string // the newest first, each with its age
}

// Headline is one answer.
type Headline struct {
	Class      string // yes, no, unknown, todo or none
	Sign, Text string
}

// Summarize returns what the page says of a status.
func Summarize(s api.Status, now time.Time) Summary {
	v := newView(s, now)
	out := Summary{Unfit: v.Unfit}
	for _, a := range []answer{v.Held, v.Quorum, v.Fencing, v.Human} {
		out.Headlines = append(out.Headlines, Headline{a.Class, a.Sign, a.Text})
	}
	for _, t := range v.Tasks {
		if t.Command != "" {
			t.Text += " " + t.Command
		}
		out.Tasks = append(out.Tasks, t.Text)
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

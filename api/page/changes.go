package page

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// change is something that happened: to some groups, or some times.
type change struct {
	At     moment
	Groups []string
	Text   string
	Times  int // how many groups, or how often
}

// Who names the groups.
func (c change) Who() string { return listedOf(c.Groups, c.Times) }

// recent is how many changes are shown.
const recent = 10

// changes are the outages that last, the latest moves, fences, and nodes that fell silent. What
// happened to several groups together, or over and over, is one change.
func changes(s api.Status, now time.Time) []change {
	var all []change
	down := map[string]bool{}
	for _, o := range s.Outages {
		for _, name := range o.Groups {
			down[name] = true
		}
	}
	for _, c := range s.History {
		all = append(all, change{newMoment(c.At, now), slices.Clone(c.Groups), c.Text(), c.Count})
	}
	for _, n := range s.Nodes {
		if n.Silent && s.Quorum { // without a quorum all nodes seem silent
			age := time.Duration(n.RenewalAgeMS) * time.Millisecond
			all = append(all, change{moment{now.Add(-age).UTC(), span(age), now.UTC()}, nil, n.Name + " stopped responding", 1})
		}
	}
	for _, g := range s.Groups {
		if at := newMoment(g.Since, now); !at.IsZero() && !down[g.Name] && !inHistory(s, g) {
			all = append(all, change{at, []string{g.Name}, passed(g), 1})
		}
	}
	for _, f := range s.Fences {
		all = append(all, change{newMoment(f.At, now), nil, problem.Reword(f.Text()), max(f.Times, 1)})
	}
	slices.SortStableFunc(all, func(a, b change) int { return b.At.Compare(a.At.Time) })
	var out []change
	for _, o := range s.Outages { // first, however old
		out = append(out, change{moment{o.Since, span(now.Sub(o.Since)), now.UTC()}, slices.Clone(o.Groups), o.Text(), len(o.Groups)})
	}
	for _, c := range all {
		last := len(out) - 1
		if last < 0 || out[last].Text != c.Text || len(c.Groups) > 0 && slices.Contains(out[last].Groups, c.Groups[0]) {
			out = append(out, c)
			continue
		}
		out[last].Groups = append(out[last].Groups, c.Groups...)
		out[last].Times += c.Times
	}
	return out[:min(len(out), recent)]
}

// inHistory reports whether the history has the move by which a group came to its holder. A change
// of several groups has the epoch of only one, and may not name all.
func inHistory(s api.Status, g api.Group) bool {
	return g.Suspect == "" && slices.ContainsFunc(s.History, func(c api.Change) bool {
		named := slices.Contains(c.Groups, g.Name) || c.Count > len(c.Groups)
		return named && c.To == g.Holder && (c.Epoch == g.Epoch || c.Count > 1)
	})
}

// passed is how a group came to be where it is.
func passed(g api.Group) string {
	text := fmt.Sprintf("moved from %s to %s", g.Previous, g.Holder)
	switch {
	case g.Suspect != "" && g.Holder != "":
		return fmt.Sprintf("will come up on %s once %s is fenced or confirmed stopped", g.Holder, g.Suspect)
	case g.Suspect != "":
		return fmt.Sprintf("has no holder; failover waits, because %s may still have the %s", g.Suspect, problem.Endpoint(g.Addresses, g.NodePort))
	case g.Holder == "":
		text = "has no holder"
	case g.Previous == "" || g.Previous == g.Holder:
		text = "taken over by " + g.Holder
	}
	if g.Evidence != "" {
		text += fmt.Sprintf(" (%s %s)", cmp.Or(g.Previous, "the previous holder"), problem.EvidenceWords(g.Evidence))
	}
	return text
}

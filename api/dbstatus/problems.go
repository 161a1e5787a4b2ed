package dbstatus

import (
	"cmp"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/tasks"
	"github.com/solevip/solevip/internal/problem"
)

var journal = problem.Command("journalctl", "-u", "solevip")

// Problems lists each problem of a group's database once, with one next step. The verdict's cause
// comes first. Its What is "" unless it adds to the [Headline].
func Problems(s api.Status, g api.Group) []api.Problem {
	// The most detailed source comes first, because the first words for a problem are kept.
	l, cause := list(ownProblems(s.Node, g)), g.Verdict.Cause
	for _, p := range tasks.For(s, g.Name) {
		if p.Group == g.Name && (p.Code.OfDatabase() || p.Code == problem.OtherRelease) && (p.ReportedBy != "" || !g.Verdict.Passing) {
			p.What = strings.TrimPrefix(p.What, problem.DatabaseSubject(g.Name)+": ") // the first line names it
			l.add(p, p.ReportedBy == "" || p.Code == problem.ErrantTransactions || p.Code == problem.Behind)
		}
	}
	if !cause.IsZero() {
		i := l.add(cause, true)
		l = slices.Concat(l[i:i+1], l[:i], l[i+1:])
	}
	for _, c := range g.Candidates {
		if p := c.Obstacle; !p.IsZero() && p.Code != problem.MayLackWrites && !strings.Contains(cause.What, p.What) {
			l.add(p, true)
		}
	}
	l.addUncoded(s.Node, g)
	for i := range l {
		p := &l[i]
		if cause.What != "" && (strings.HasSuffix(p.What, cause.What) || strings.Contains(cause.What, p.What)) {
			p.What = ""
		}
		justRan := cmp.Or(p.RunOn, s.Node) == s.Node && p.Command == problem.Solevip("db", "status", g.Name)
		switch {
		case p.Advice() == "" && (p.Code == problem.DatabaseSettling || p.Code == problem.BeingFixed):
			p.Remedy = "no action yet; check again in a few seconds"
		case justRan:
			p.Remedy, p.Command, p.RunOn = "check the database server's log, and solevip's", journal, cmp.Or(p.Node, p.RunOn)
		case p.Advice() == "" && p.What != "" && p.Node != "": // the text of a failed step may have advice of its own
			p.Remedy, p.Command, p.RunOn = "for details", journal, p.Node
		}
	}
	return slices.DeleteFunc(l, func(p api.Problem) bool { return p.What == "" && p.Advice() == "" })
}

// Activity is what the asked node's daemon does about its server, unless that repeats a problem.
func Activity(g api.Group, shown []api.Problem) string {
	s := g.Database.Server
	repeats := func(p api.Problem) bool {
		quoted := func(n api.DatabaseNode) bool { return n.Node == p.Node && n.Why != "" && overlap(n.Why, s.Doing) }
		return p.What != "" && overlap(p.What, s.Doing) || slices.ContainsFunc(g.Database.Nodes, quoted)
	}
	if s.Stopped || repeats(g.Verdict.Cause) || slices.ContainsFunc(shown, repeats) {
		return ""
	}
	return s.Doing
}

// ownProblems are those of the asked node's server. They include some that are not published.
func ownProblems(self string, g api.Group) (out []api.Problem) {
	s := g.Database.Server
	if s == nil {
		return nil
	}
	if s.Errant != "" {
		out = append(out, api.Problem{Code: problem.ErrantTransactions, Node: self, What: self + " has errant transactions: " + s.Errant})
	}
	for _, p := range s.Problems {
		if expected := s.Stopped || s.NotSetUp && s.Copying.Phase != ""; !expected || p.Code != problem.ServerDown {
			out = append(out, api.Problem{Code: p.Code, Node: self, What: self + ": " + p.Text, Remedy: p.Remedy, Command: p.Command})
		}
	}
	return out
}

type list []api.Problem

// add appends a problem unless the list has it, and returns its index. A summary is also covered by
// any problem of that node with the same code, and by one that supersedes it.
func (l *list) add(p api.Problem, summary bool) int {
	i := slices.IndexFunc(*l, func(has api.Problem) bool { return has.Code == p.Code && overlap(has.What, p.What) })
	if i < 0 && summary {
		i = slices.IndexFunc(*l, func(has api.Problem) bool {
			return has.Code == p.Code && (has.Node == p.Node || p.Code == problem.NotSetUp) || has.Supersedes(p)
		})
	}
	if i < 0 {
		*l = append(*l, p)
		return len(*l) - 1
	}
	if has := &(*l)[i]; has.Advice() == "" {
		has.Remedy, has.Command, has.RunOn = p.Remedy, p.Command, p.RunOn
	}
	return i
}

func overlap(a, b string) bool { return strings.Contains(a, b) || strings.Contains(b, a) }

// addUncoded adds the texts that have no code, unless they are shown already: the error of each
// member's last step, and the reason why failover is blocked.
func (l *list) addUncoded(self string, g api.Group) {
	add := func(p api.Problem, text string) {
		shown := func(has api.Problem) bool {
			explains := has.Node == p.Node && slices.Contains([]problem.Code{problem.ServerStopped, problem.ErrantTransactions, problem.NeedsCopy, problem.OnlyCopy}, has.Code)
			return explains || strings.Contains(has.String(), text)
		}
		if text != "" && !strings.Contains(Headline(g), text) && !slices.ContainsFunc(*l, shown) {
			p.What += text
			*l = append(*l, p)
		}
	}
	if g.Verdict.State != api.StateDown { // or it is the verdict's cause
		add(api.Problem{Code: problem.Other, What: "failover is blocked: "}, g.Blocked)
	}
	d := g.Database
	for _, n := range d.Nodes {
		if n.Node == self && d.Server != nil {
			n.Note = cmp.Or(d.Server.Failed, n.Note)
		}
		add(api.Problem{Code: problem.Other, Node: n.Node, What: n.Node + ": "}, n.Note)
	}
}

// Errant describes the errant transactions that a server is known to have, or is "". A MySQL replica
// keeps replicating with them, so it reports them as a problem.
func Errant(s *api.DatabaseServer) string {
	for _, p := range s.Problems {
		if p.Code == problem.ErrantTransactions {
			return cmp.Or(s.Errant, p.Text)
		}
	}
	return s.Errant
}

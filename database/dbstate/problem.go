package dbstate

import (
	"slices"

	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/problem"
)

// Problem is something about a server that people should know.
type Problem struct {
	Text   string // one line
	Remedy string // what to change, or the words that lead up to Command; may be empty
	// Breaks says that a failover could lose an acknowledged write, or fail, while it lasts. On the
	// primary or on its standby that ends synchronous replication.
	Breaks bool
	// Gap says that it makes a failover unsafe by leaving writes out of the primary's log, or out of this
	// replica. A replica that was affected needs a new copy before it is a synchronous standby again.
	Gap bool
	// Warns says that it needs a human, although it doesn't make a failover unsafe.
	Warns bool
	// Fixable says that the driver's Fix corrects it.
	Fixable bool
	// Kept says that it names what solevip removed from the server, and kept beside the data.
	Kept bool
	// Private is the server's own message, where that may quote rows or statements. Text never does.
	Private private.Text
	// Code names the kind of fault; docs/problems.md lists the codes.
	Code problem.Code
	// Command works when it is pasted into a shell on the server's node; it may be empty.
	Command string
	// Verb is the solevip db subcommand to run next, such as "init". The keeper adds the group, and
	// sets Command.
	Verb string
}

// Advice is the remedy with its command.
func (p Problem) Advice() string {
	p = ForGroup(p, "GROUP")
	return problem.Problem{Remedy: p.Remedy, Command: p.Command}.Advice()
}

// ForGroup returns the problem with its command for a group.
func ForGroup(p Problem, group string) Problem {
	if p.Verb != "" && p.Command == "" {
		p.Command = problem.Solevip("db", p.Verb, group)
	}
	return p
}

// FirstProblem returns the text of the first problem that matches, or "".
func FirstProblem(s State, matches func(Problem) bool) string {
	if i := slices.IndexFunc(s.Problems, matches); i >= 0 {
		return s.Problems[i].Text
	}
	return ""
}

// SaveOnlyCopy is the remedy for [problem.OnlyCopy].
const SaveOnlyCopy = `this server may have the only complete copy, so keep its data; ` +
	`see "Data that only a replica has" in docs/backups.md`

// Bypassed is the problem of a replica that lacks data which are not in the primary's log.
func Bypassed(text string) Problem {
	return Problem{Code: problem.LogBypassed, Text: text, Remedy: "when the load has finished, rebuild this replica", Verb: "rebuild", Breaks: true, Gap: true}
}

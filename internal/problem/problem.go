// Package problem is how every part says that something is wrong: a code for programs, the subject,
// and the words for people. The sentence is made last, by [Problem.String], and nothing reads it.
//
// The codes are listed in the files codes_*.go. Each has a line in docs/problems.md, and a [Row] that
// says how severe it is, when it is reported, and what ends it. [Tracker] and [WithoutSuperseded]
// apply those rows for the log, the status, metrics and notifications. The package finds no problem.
//
// A problem that several packages report has one constructor, in the files new_*.go.
package problem

import (
	"errors"
	"strings"
)

// Code names a kind of problem, a reason of the rule, or a cause of a failed fence. A released code
// keeps its meaning, whatever becomes of the words.
type Code string

// Tag is the code as it follows a problem's words: " [disk-full]". It is "" if there is no specific code.
func (c Code) Tag() string {
	if c == "" || c == Other {
		return ""
	}
	return " [" + string(c) + "]"
}

// Problem is one thing that is wrong. It is an error, too, so that it can travel in one.
type Problem struct {
	Code Code `json:"code"`

	// Group, Node and Device are the subject, as far as there is one.
	Group  string `json:"group,omitempty"`
	Node   string `json:"node,omitempty"`
	Device string `json:"device,omitempty"`

	// What is wrong, in words that name the subject and are true on any node: never "this node".
	What string `json:"what"`
	// Remedy is the next step. If there is a Command, it ends with the words that lead up to it.
	Remedy string `json:"remedy,omitempty"`
	// Command works when it is pasted into a shell. Make it with [Command].
	Command string `json:"command,omitempty"`
	// RunOn is the node on which to run Command; "" for any.
	RunOn string `json:"run_on,omitempty"`

	// ReportedBy is the node that found it; "" for what every node reads from the ledger.
	ReportedBy string `json:"reported_by,omitempty"`

	// DeniesFailover says that no failover is possible while the group's primary or standby has this
	// problem. A verdict finds the same from that node's beats, so the two must never be shown together.
	DeniesFailover bool `json:"-"`
}

// IsZero reports whether there is no problem.
func (p Problem) IsZero() bool { return p == Problem{} }

// Advice is the remedy with its command: "repair it, then: solevip fence test db1".
func (p Problem) Advice() string { return join(p.Remedy, ": ", p.Command) }

// String is the whole sentence: what is wrong, and the advice.
func (p Problem) String() string { return join(p.What, "; ", p.Advice()) }

func (p Problem) Error() string { return p.String() }

func join(a, between, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + between + b
}

// Of returns the problem in an error, with the context that was wrapped around it. Any other error
// becomes a problem with the given code, and no remedy.
func Of(err error, otherwise Code) Problem {
	p, carried := errors.AsType[Problem](err)
	if !carried {
		return Problem{Code: otherwise, What: err.Error()}
	}
	p.What = strings.Replace(err.Error(), p.String(), p.What, 1)
	return p
}

// Texts returns the sentences of problems; nil for none.
func Texts(all []Problem) []string {
	var out []string
	for _, p := range all {
		out = append(out, p.String())
	}
	return out
}

// FromTexts makes problems of sentences that came without a code.
func FromTexts(texts ...string) []Problem {
	var out []Problem
	for _, text := range texts {
		out = append(out, Problem{Code: Other, What: text})
	}
	return out
}

// DatabaseSubject names a group before a problem of its database, where problems of all groups are
// listed together.
func DatabaseSubject(group string) string { return "database group " + group }

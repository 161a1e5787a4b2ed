package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Problem is one thing that is wrong with a file, where, and what to do about it.
type Problem struct {
	File   string `json:"file"`
	Line   int    `json:"line"` // from 1; 0: the file as a whole
	Column int    `json:"column,omitempty"`
	Key    string `json:"key,omitempty"` // such as groups.mysql.instances[0].vrid
	What   string `json:"what"`
	Hint   string `json:"hint,omitempty"`

	Code problem.Code `json:"code,omitempty"` // docs/problems.md lists them
	// Group is the group that contains Key, or "". Section is the first key below that group, or
	// else the top-level key.
	Group   string  `json:"group,omitempty"`
	Section Section `json:"section,omitempty"`
	// Command works when it is pasted into a shell. Hint ends with it.
	Command string `json:"command,omitempty"`
	// Fix is Command in parts, if it corrects paths. It is never changed in place.
	Fix *problem.Fix `json:"fix,omitempty"`
}

// Section is a key at the top of the file, or of a group.
type Section string

// A reload treats the problems in these sections of a group separately.
const (
	SectionDatabase Section = "database"
	SectionHooks    Section = "hooks"
	SectionServices Section = "services"
)

// ProblemOf converts an error to a problem of a file, with the error's code and remedy. An error
// without a code gets the given one.
func ProblemOf(file string, err error, otherwise problem.Code) Problem {
	p := problem.Of(err, otherwise)
	out := Problem{File: file, Code: p.Code, What: p.What, Hint: p.Advice(), Command: p.Command}
	if fixable, ok := errors.AsType[*problem.Fixable](err); ok {
		return out.WithFix(fixable.Fix)
	}
	return out
}

// WithFix returns the problem with a command as its remedy.
func (p Problem) WithFix(f problem.Fix) Problem {
	p.Hint, p.Command, p.Fix = f.Advice(), f.Command(), &f
	return p
}

// Problem converts the problem for a status. Its What then begins with the place in the file.
func (p Problem) Problem() problem.Problem {
	remedy := p.Hint
	if p.Command != "" {
		remedy = strings.TrimRight(strings.TrimSuffix(remedy, p.Command), ": ")
	}
	p.Hint = ""
	return problem.Problem{Code: p.Code, Group: p.Group, What: p.String(), Remedy: printable.Line(remedy), Command: p.Command}
}

// String is "file:line:col: key: what is wrong; what to do".
func (p Problem) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s:", p.File)
	if p.Line > 0 {
		fmt.Fprintf(&b, "%d:", p.Line)
	}
	if p.Column > 0 {
		fmt.Fprintf(&b, "%d:", p.Column)
	}
	if p.Key != "" {
		fmt.Fprintf(&b, " %s:", p.Key)
	}
	fmt.Fprintf(&b, " %s", p.What)
	if p.Hint != "" {
		fmt.Fprintf(&b, "; %s", p.Hint)
	}
	return printable.Line(b.String())
}

// Errors lists every mistake in a file, in the order of the file. It is never empty.
type Errors []Problem

// Error is one line for each problem.
func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i, p := range e {
		lines[i] = p.String()
	}
	return strings.Join(lines, "\n")
}

// KeyError is an error about one key of a device, check or notifier. An api.Problem in Err supplies
// the remedy.
type KeyError struct {
	Key string
	Err error
}

func (e KeyError) Error() string { return e.Key + ": " + e.Err.Error() }

func (e KeyError) Unwrap() error { return e.Err }

// toProblems converts the entries of a report, and limits the size of their texts.
func toProblems(file string, entries []report.Entry) (out []Problem) {
	for _, e := range entries {
		p := ProblemOf(file, e.Err, e.Code)
		p.Line, p.Column, p.Key, p.Group, p.Section = e.Line, e.Column, e.Key, e.Group, Section(e.Section)
		if len(p.Hint) > report.MaxText { // A truncated command must not be pasted.
			p.Command, p.Fix = "", nil
		}
		p.What, p.Hint = printable.Shorten(p.What, report.MaxText), printable.Shorten(p.Hint, report.MaxText)
		out = append(out, p)
	}
	return out
}

// inOrder sorts problems by position and drops repetitions.
func inOrder(ps []Problem) []Problem {
	slices.SortStableFunc(ps, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return slices.CompactFunc(ps, func(a, b Problem) bool {
		a.Fix, b.Fix = nil, nil // Hint holds the same command, and can be compared.
		return a == b
	})
}

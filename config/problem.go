package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/printable"
)

// Problem is one thing that is wrong with a file, where, and what to do about it.
type Problem struct {
	File   string `json:"file"`
	Line   int    `json:"line"` // from 1; 0: the file as a whole
	Column int    `json:"column,omitempty"`
	Key    string `json:"key,omitempty"` // such as groups.mysql.instances[0].vrid
	What   string `json:"what"`
	Hint   string `json:"hint,omitempty"`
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

// Errors is everything that is wrong with a file, in the order of the file; never empty.
type Errors []Problem

// Error is one line for each problem.
func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i, p := range e {
		lines[i] = p.String()
	}
	return strings.Join(lines, "\n")
}

// inOrder sorts problems by where they are and drops repetitions.
func inOrder(ps []Problem) []Problem {
	slices.SortStableFunc(ps, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return slices.Compact(ps)
}

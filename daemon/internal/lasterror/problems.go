package lasterror

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// Problems are the failures of one member. Groups that fail alike share a problem, which names the
// first of them, and has no Group.
func Problems(node string, failed map[string]Last) []problem.Problem {
	all := entriesOf(failed)
	if len(all) > mostEntries {
		all = slices.Concat(all[:mostEntries], examples(all[mostEntries:]))
	}
	var out []problem.Problem
	for _, e := range all {
		first := e.Groups[0]
		p := e.failure(first).On(first, node)
		subject := "group " + first
		if len(e.Groups) > 1 {
			p.Group, subject = "", fmt.Sprintf("%s and %d more", subject, len(e.Groups)-1)
		}
		p.What = subject + ": " + p.What
		out = append(out, p)
	}
	return out
}

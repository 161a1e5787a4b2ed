package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/solevip/solevip/test/kit/tier"
)

type skip struct {
	cause  tier.Cause
	reason string
}

var headings = map[tier.Cause]string{
	tier.Elsewhere:    "Skipped, because another command runs them:",
	tier.Inapplicable: "Skipped, because they don't apply here:",
	tier.Missing:      "Skipped, because this machine lacks a right or a program:",
}

// summary is the last lines of a run.
type summary struct {
	passed  int
	failed  []string
	skipped map[skip]int
}

func (s *summary) addSkip(why skip) {
	if s.skipped == nil {
		s.skipped = map[skip]int{}
	}
	s.skipped[why]++
}

func (s *summary) empty() bool { return s.passed+len(s.failed)+len(s.skipped) == 0 }

func (s *summary) print(out io.Writer) {
	skips := slices.SortedFunc(maps.Keys(s.skipped), func(a, b skip) int {
		return cmp.Or(cmp.Compare(a.cause, b.cause), s.skipped[b]-s.skipped[a], cmp.Compare(a.reason, b.reason))
	})
	total := 0
	for i, why := range skips {
		if i == 0 || why.cause != skips[i-1].cause {
			fmt.Fprintf(out, "\n%s\n", headings[why.cause])
		}
		fmt.Fprintf(out, "%6d  %s\n", s.skipped[why], why.reason)
		total += s.skipped[why]
	}
	if len(s.failed) > 0 {
		fmt.Fprintln(out, "\nFailed:")
	}
	for _, name := range s.failed {
		fmt.Fprintln(out, "  "+name)
	}
	fmt.Fprintf(out, "\n%d passed, %d failed, %d skipped\n", s.passed, len(s.failed), total)
}

package tasks

import (
	"fmt"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// list has each cause once, in the order in which they were added.
type list struct {
	entries []*entry
	index   map[problem.Identity]*entry
}

type entry struct {
	api.Problem
	groups map[string]bool // for which it was added
	// namesGroup says that the words are those of one group, and others have other words.
	namesGroup bool
}

func (l *list) add(p api.Problem) {
	e := l.index[p.Identity()]
	if e == nil {
		if l.index == nil {
			l.index = map[problem.Identity]*entry{}
		}
		e = &entry{Problem: p, groups: map[string]bool{}}
		l.entries, l.index[p.Identity()] = append(l.entries, e), e
	}
	if e.Advice() == "" {
		e.Remedy, e.Command, e.RunOn = p.Remedy, p.Command, p.RunOn
	}
	if p.Group != "" {
		e.groups[p.Group] = true
		e.namesGroup = e.namesGroup || e.Group != "" && p.Group != e.Group && p.What != e.What
	} else if e.namesGroup {
		e.Problem, e.namesGroup = p, false
	}
}

// problems are the entries. One that several groups have is of no single group.
func (l *list) problems() []api.Problem {
	out := make([]api.Problem, len(l.entries))
	for i, e := range l.entries {
		out[i] = e.Problem
		if len(e.groups) > 1 {
			out[i].Group = ""
		}
		if e.namesGroup {
			out[i].What += fmt.Sprintf(" (%d groups have this problem)", len(e.groups))
		}
	}
	return out
}

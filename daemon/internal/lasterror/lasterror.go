// Package lasterror packs the failed starts and stops of a member's groups, so that they fit into
// its findings in the ledger, and unpacks them on the other nodes.
//
// Groups that fail alike share one entry. The package decides nothing.
package lasterror

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// MaxBytes bounds a [Packed] as JSON. The rest of the findings is for other problems.
const MaxBytes = 1024

// Last is what failed last for one group on one member. Either part may be zero.
type Last struct{ Start, Stop problem.Failure }

// First is the failure that came first: a failed start is followed by a stop.
func (l Last) First() problem.Failure { return cmp.Or(l.Start, l.Stop) }

// Packed is the failures of one member, as they are published.
type Packed struct {
	// File identifies the list of groups that the entries' Bits refer to.
	File    string  `json:"file,omitempty"`
	Entries []entry `json:"entries"`
}

// entry is one failure, and the groups that have it: by their names, or else as bits.
type entry struct {
	Step   problem.Step `json:"step"`
	Detail string       `json:"detail,omitempty"` // with ownName for each group's name
	Groups []string     `json:"groups,omitempty"`
	Bits   []byte       `json:"bits,omitempty"`
}

// ownName stands for a group's name in a detail. No detail has it, because it is not printable.
const ownName = "\t"

const (
	mostEntries  = 6   // with a detail of their own
	longestNames = 100 // bytes of names in an entry; more are sent as bits
)

// Pack returns nil when nothing failed. File names the groups of the member's file. Where the
// errors differ too much to fit, the rarer ones of a step are shown by one example.
func Pack(file []string, failed map[string]Last) *Packed {
	all := entriesOf(failed)
	if len(all) == 0 {
		return nil
	}
	list := newList(file)
	for own := min(len(all), mostEntries); own >= 0; own-- {
		if p := list.pack(slices.Concat(all[:own], examples(all[own:]))); p.fits() {
			return p
		}
	}
	all = examples(all)
	for i := range all {
		all[i].Detail = printable.Shorten(all[i].Detail, 80)
	}
	for ; len(all) > 0; all = all[:len(all)-1] {
		if p := list.pack(all); p.fits() {
			return p
		}
	}
	return nil
}

func (p *Packed) fits() bool {
	b, err := json.Marshal(p)
	return err == nil && len(b) <= MaxBytes
}

// entriesOf gathers the groups that fail alike, or alike but for their own name. The most common
// failure comes first.
func entriesOf(failed map[string]Last) []entry {
	literal := map[problem.Failure][]string{}
	for group, last := range failed {
		for _, f := range []problem.Failure{last.Start, last.Stop} {
			if !f.IsZero() {
				literal[f] = append(literal[f], group)
			}
		}
	}
	alike := map[problem.Failure][]string{}
	for f, groups := range literal {
		if len(groups) == 1 {
			f.Detail = strings.ReplaceAll(f.Detail, groups[0], ownName)
		}
		alike[f] = append(alike[f], groups...)
	}
	var out []entry
	for f, groups := range alike {
		slices.Sort(groups)
		out = append(out, entry{Step: f.Step, Detail: f.Detail, Groups: groups})
	}
	slices.SortFunc(out, func(a, b entry) int {
		return cmp.Or(len(b.Groups)-len(a.Groups), cmp.Compare(a.Groups[0], b.Groups[0]), cmp.Compare(a.Step, b.Step))
	})
	return out
}

// examples makes one entry of all that have the same step.
func examples(all []entry) []entry {
	byStep := map[problem.Step][]entry{}
	for _, e := range all {
		byStep[e.Step] = append(byStep[e.Step], e)
	}
	var out []entry
	for _, step := range slices.Sorted(maps.Keys(byStep)) {
		one := byStep[step][0]
		if others := byStep[step][1:]; len(others) > 0 {
			example := one.Groups[0]
			one.Detail = "for example, with " + example + ": " + one.failure(example).Detail
			one.Groups = slices.Clone(one.Groups)
			for _, e := range others {
				one.Groups = append(one.Groups, e.Groups...)
			}
		}
		out = append(out, one)
	}
	return out
}

func (e entry) failure(group string) problem.Failure {
	return problem.Failure{Step: e.Step, Detail: printable.Line(strings.ReplaceAll(e.Detail, ownName, group))}
}

// Unpack returns the failures by group. File names the groups of the reader's file. If the member
// has other groups, its entries of many groups can't be read, and are left out.
func (p *Packed) Unpack(file []string) map[string]Last {
	if p == nil {
		return nil
	}
	out := map[string]Last{}
	list := newList(file)
	for _, e := range p.Entries {
		groups := e.Groups
		if p.File == list.id {
			groups = append(list.groups(e.Bits), groups...)
		}
		for _, group := range groups {
			last := out[group]
			if e.Step.Stops() {
				last.Stop = e.failure(group)
			} else {
				last.Start = e.failure(group)
			}
			out[group] = last
		}
	}
	return out
}

package main

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/test/kit/tier"
)

// suite is a tier, or a part of one that can run alone.
type suite struct {
	name  string
	about string
	level tier.Level
	setup []string // scripts in test, with their arguments
	steps []step
}

// step is one call of "go test".
type step struct {
	packages []string // directories, each perhaps with "/..."; they start in this order
	except   []string
	within   []string // if set, the packages must be among these, too
	only     string   // a regular expression for the names of top-level tests
	without  string   // the same, for those to leave out
	flags    string
	env      []string
}

// split divides a suite into the tests of the packages that run in virtual time, and all others.
func (s suite) split(packages []string) (virtual, others suite) {
	virtual = suite{name: s.name + "-virtual", about: "the half of " + s.name + " that only computes", level: s.level}
	others = suite{name: s.name + "-real", about: "the half of " + s.name + " in real time", level: s.level}
	others.setup = s.setup
	for _, st := range s.steps {
		inside, outside := st, st
		inside.within, inside.flags = packages, st.flags+" "+outlastLab
		outside.except = slices.Concat(st.except, packages)
		virtual.steps, others.steps = append(virtual.steps, inside), append(others.steps, outside)
	}
	return virtual, others
}

// selects lists the step's tests. Only the slowest tier repeats the tests of the others, because
// they try more seeds and cases there.
func (s step) selects(level tier.Level, tests []test) []test {
	only, without := regexp.MustCompile(s.only), regexp.MustCompile(s.without)
	var out []test
	for _, t := range tests {
		inTier := t.level == level || level == tier.LevelAll
		inPackages := indexOf(s.packages, t.dir) >= 0 && indexOf(s.except, t.dir) < 0 &&
			(s.within == nil || indexOf(s.within, t.dir) >= 0)
		named := only.MatchString(t.name) && (s.without == "" || !without.MatchString(t.name))
		if inTier && inPackages && named {
			out = append(out, t)
		}
	}
	slices.SortStableFunc(out, func(a, b test) int { return indexOf(s.packages, a.dir) - indexOf(s.packages, b.dir) })
	return out
}

// arguments are those of the go command that runs the selected tests.
func (s step) arguments(level tier.Level, selected []test) []string {
	// Results are not cached, because they depend on the machine. "make lint" runs vet.
	args := []string{"test", "-json", "-count=1", "-vet=off", "-timeout=" + timeouts[level]}
	var names []string
	for _, t := range selected {
		names = append(names, t.name)
		if !slices.Contains(args, "./"+t.dir) {
			args = append(args, "./"+t.dir)
		}
	}
	only := s.only
	if level == tier.LevelLab {
		only = "^(" + strings.Join(names, "|") + ")$"
	}
	return slices.Concat(args, []string{"-run=" + only, "-skip=" + s.without}, strings.Fields(s.flags))
}

// timeouts guard against a package that hangs.
var timeouts = map[tier.Level]string{tier.LevelQuick: "30m", tier.LevelLab: "40m", tier.LevelAll: "5h"}

// indexOf finds the first pattern that covers a directory, or returns -1.
func indexOf(patterns []string, dir string) int {
	return slices.IndexFunc(patterns, func(pattern string) bool {
		prefix, below := strings.CutSuffix(path.Clean(pattern), "...")
		return prefix == dir || below && strings.HasPrefix(dir+"/", prefix)
	})
}

func suitesNamed(names []string) ([]suite, error) {
	if len(names) == 0 {
		return nil, errors.New("name a suite: quick, lab, all, or a part of all")
	}
	known := slices.Concat([]suite{quick, lab}, halves(), parts())
	var out []suite
	for _, name := range names {
		switch i := slices.Index(namesOf(known), name); {
		case name == "all":
			out = append(out, parts()...)
		case i >= 0:
			out = append(out, known[i])
		default:
			return nil, fmt.Errorf("there is no part %q; the parts are:\n%s", name, describe(parts()))
		}
	}
	return out, nil
}

func namesOf(suites []suite) (names []string) {
	for _, s := range suites {
		names = append(names, s.name)
	}
	return names
}

func describe(suites []suite) string {
	var text strings.Builder
	for _, s := range suites {
		fmt.Fprintf(&text, "  %-23s%s\n", s.name, s.about)
	}
	return text.String()
}

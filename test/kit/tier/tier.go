// Package tier assigns tests to the commands that run them. A test without a mark is in the quick
// tier. [Lab] or [Long], as its first statement, moves it to a slower one. The runner in test/run
// reads the same marks from the source.
package tier

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
)

// Variable names the slowest tier to run: quick, lab or all. If it is set, a test that lacks a
// prerequisite fails. If not, the quick tier runs, and any test that -run names.
const Variable = "SOLEVIP_TIER"

// Level is a tier. Each includes the ones before it.
type Level int

// The tiers of "make test", "make test-lab" and "make test-all".
const (
	LevelQuick Level = iota
	LevelLab
	LevelAll
)

var names = []string{"quick", "lab", "all"}

func (l Level) String() string { return names[l] }

// Lab puts a test into "make test-lab".
func Lab(t testing.TB) {
	t.Helper()
	mark(t, LevelLab)
}

// Long puts a test or a subtest into "make test-all" only.
func Long(t testing.TB) {
	t.Helper()
	mark(t, LevelAll)
}

// Exhaustive reports whether this is "make test-all", where a test tries all its seeds and cases.
func Exhaustive() bool { return requested() == LevelAll }

// Strict reports whether a tier was requested by name, so that all its tests must run.
func Strict() bool { return os.Getenv(Variable) != "" }

// QuickOnly reports that no marked test and no benchmark will run, so that a TestMain need not
// prepare for them.
func QuickOnly() bool {
	flag.Parse()
	return !runs(LevelLab) && flag.Lookup("test.bench").Value.String() == ""
}

func mark(t testing.TB, l Level) {
	t.Helper()
	if !runs(l) {
		Skip(t, Elsewhere, "run by make test-"+l.String())
	}
}

func runs(l Level) bool {
	return l <= requested() || !Strict() && flag.Lookup("test.run").Value.String() != ""
}

func requested() Level {
	if !Strict() {
		return LevelQuick
	}
	i := slices.Index(names, os.Getenv(Variable))
	if i < 0 {
		panic(fmt.Sprintf("%s=%s: use one of %v", Variable, os.Getenv(Variable), names))
	}
	return Level(i)
}

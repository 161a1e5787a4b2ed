package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// TestRunner runs the real go command on the packages in testdata.
func TestRunner(t *testing.T) {
	const dir = "test/run/testdata/"
	tests, err := scan(os.DirFS("testdata"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range tests {
		tests[i].dir = dir + tests[i].dir
	}
	for _, row := range []struct {
		name, pkg string
		level     tier.Level
		strict    bool
		want      []string
	}{
		{"quick skips by reason", "good", tier.LevelQuick, false, []string{
			"2  run by make test-lab", "1  run by make test-all", "1  needs the program no-such-program", "2 passed, 0 failed, 4 skipped"}},
		{"strict fails instead", "good", tier.LevelQuick, true, []string{"missing prerequisite", "2 passed, 1 failed, 3 skipped"}},
		{"lab runs only its own", "good", tier.LevelLab, false, []string{"good TestLabLacksAProgram\n", "1 passed, 1 failed, 0 skipped"}},
		{"all runs everything", "good", tier.LevelAll, false, []string{"4 passed, 2 failed, 0 skipped"}},
		{"each failure counts once", "bad", tier.LevelQuick, false, []string{
			"the wrong value", "the last output", "bad TestFails/row\n", "TestSkips (skipped without a cause", "bad TestExits", "0 passed, 3 failed, 0 skipped"}},
		{"a crash names its cause, and no waiting test", "crash", tier.LevelQuick, false, []string{
			"crash TestPanics (did not end): panic: port in use\n", "0 passed, 1 failed, 0 skipped"}},
		{"examples with output count", "examples", tier.LevelQuick, false, []string{
			"examples Example_wrong\n", "1 passed, 1 failed, 0 skipped"}},
		{"a test that never ran fails", "silent", tier.LevelQuick, false, []string{"TestNeverRuns (did not run)", "0 passed, 1 failed"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			var out strings.Builder
			r := runner{dir: "../..", out: &out, tests: tests, strict: row.strict}
			if err := r.runStep(t.Context(), row.level, step{packages: []string{dir + row.pkg}}, io.Discard); err != nil {
				t.Fatal(err)
			}
			r.summary.print(&out)
			for _, want := range row.want {
				if !strings.Contains(out.String(), want) {
					t.Errorf("the output lacks %q:\n%s", want, &out)
				}
			}
			if strings.Contains(out.String(), "output of a test that passes") {
				t.Errorf("a test that passes should print nothing:\n%s", &out)
			}
		})
	}
}

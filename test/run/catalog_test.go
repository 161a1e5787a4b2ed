package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/solevip/solevip/test/kit/tier"
)

func sourceTests(t *testing.T) []test {
	t.Helper()
	tests, err := scan(os.DirFS("../.."))
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(tests, test{testID{"test/run", t.Name()}, tier.LevelQuick}) {
		t.Fatal("the scan missed this test")
	}
	return tests
}

func selectedBy(tests []test, suites ...suite) map[test]bool {
	selected := map[test]bool{}
	for _, s := range suites {
		for _, st := range s.steps {
			for _, each := range st.selects(s.level, tests) {
				selected[each] = true
			}
		}
	}
	return selected
}

func TestEveryTestBelongsToATier(t *testing.T) {
	tests := sourceTests(t)
	inCI, inAll := selectedBy(tests, quick, lab), selectedBy(tests, parts()...)
	for _, each := range tests {
		if each.level != tier.LevelAll && !inCI[each] {
			t.Errorf("no step of the %v tier selects %v", each.level, each)
		}
		if !inAll[each] {
			t.Errorf("no part of test-all selects %v", each)
		}
		if strings.HasPrefix(each.name, "TestGuest") && each.level != tier.LevelAll {
			t.Errorf("%v needs qemu, so it must begin with tier.Long", each)
		}
	}
}

func TestCIRunsEachTestOfTheTiersOnce(t *testing.T) {
	tests := sourceTests(t)
	script, err := os.ReadFile("../../.ci/run")
	if err != nil {
		t.Fatal(err)
	}
	runs := map[test]int{}
	for _, s := range halves() {
		if !strings.Contains(string(script), halfCommand.Replace(s.name)) {
			t.Errorf(".ci/run doesn't run %s", s.name)
		}
		for each := range selectedBy(tests, s) {
			runs[each]++
		}
	}
	for each := range selectedBy(tests, quick, lab) {
		if runs[each] != 1 {
			t.Errorf("%d halves select %v", runs[each], each)
		}
	}
}

func TestEveryStepSelectsTests(t *testing.T) {
	tests := sourceTests(t)
	for _, s := range append(parts(), quick, lab) {
		for _, st := range s.steps {
			if len(st.selects(s.level, tests)) == 0 {
				t.Errorf("suite %s selects nothing in %v", s.name, st.packages)
			}
		}
	}
}

func TestScanRefusesATestThatNoTierRuns(t *testing.T) {
	for name, source := range map[string]string{
		"behind a build tag":  "//go:build slow\n\npackage p\nfunc TestA(t *testing.T) {}",
		"marked late":         "package p\nfunc TestA(t *testing.T) { t.Parallel(); tier.Lab(t) }",
		"marked in a subtest": "package p\nfunc TestA(t *testing.T) { t.Run(``, func(t *testing.T) { tier.Lab(t) }) }",
		"marked in a helper":  "package p\nfunc start(t *testing.T) { tier.Lab(t) }",
	} {
		_, err := scan(fstest.MapFS{"p/p_test.go": {Data: []byte(source)}})
		if err == nil || !strings.Contains(err.Error(), "belongs to no tier") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

var halfCommand = strings.NewReplacer("quick-", "make test HALF=", "lab-", "make test-lab HALF=")

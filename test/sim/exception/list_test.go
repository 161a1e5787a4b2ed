package exception

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func read(t *testing.T, patterns ...string) string {
	t.Helper()
	var text []byte
	for _, pattern := range patterns {
		names, _ := filepath.Glob(pattern)
		if len(names) == 0 {
			t.Fatalf("no file matches %s", pattern)
		}
		for _, name := range names {
			content, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			text = append(text, content...)
		}
	}
	return string(text)
}

func TestEachEntryIsComplete(t *testing.T) {
	names := map[string]bool{}
	for _, e := range all {
		pkg, _, _ := strings.Cut(e.Example.Test, " ")
		if e.Name == "" || names[e.Name] || e.Reason == "" || pkg != "sim" && pkg != "ledgers" {
			t.Errorf("%q needs a name of its own, a reason, and an example in sim or ledgers", e.Name)
		}
		names[e.Name] = true
	}
}

func TestTheManualHasEachSentence(t *testing.T) {
	link := regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`)
	plain := func(s string) string { return strings.Join(strings.Fields(link.ReplaceAllString(s, "$1")), " ") }
	manual := plain(read(t, "../../../docs/safety.md"))
	for _, e := range all {
		if !strings.Contains(manual, plain(e.Manual)) {
			t.Errorf("%q quotes a sentence that docs/safety.md lacks: %s", e.Name, e.Manual)
		}
	}
}

func TestEachEntryIsInACheck(t *testing.T) {
	checks := read(t, "../*_test.go", "../ledgers/*_test.go")
	entries := regexp.MustCompile(`(\w+) += add\(`).FindAllStringSubmatch(read(t, "list.go"), -1)
	if len(entries) != len(all) {
		t.Errorf("list.go names %d of %d exceptions", len(entries), len(all))
	}
	for _, entry := range entries {
		if !regexp.MustCompile(`\bexception\.` + entry[1] + `\b`).MatchString(checks) {
			t.Errorf("no check uses %s", entry[1])
		}
	}
}

func TestAHistoryCountsOnceAndOnlyIfItApplies(t *testing.T) {
	e := &Exception{Name: "made up"}
	for seed, applies := range []bool{false, true, true} {
		tally := Tally{History: History{"sim TestMadeUp", uint64(seed)}, Log: t.Logf}
		for range 2 {
			if got := tally.Excuses(e, applies); got != applies {
				t.Errorf("seed %d: excused is %v", seed, got)
			}
		}
	}
	if e.uses != 2 || e.first.Seed != 1 {
		t.Errorf("used %d times, first by %v; want twice, first by seed 1", e.uses, e.first)
	}
}

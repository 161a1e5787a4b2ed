package problem

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestEveryCodeHasOneCompleteRow(t *testing.T) {
	files, _ := filepath.Glob("codes_*.go")
	declared := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(?m)^(?:const |\t)\w+ +Code = "(.*?)"`).FindAllSubmatch(text, -1) {
			declared++
			if row := table[Code(m[1])]; row.Severity == 0 || row.Until == 0 {
				t.Errorf("%s needs a row with its severity, and the fact that ends it", m[1])
			}
		}
	}
	rows := 0
	for _, part := range parts {
		rows += len(part)
	}
	if declared == 0 || rows != declared {
		t.Errorf("%d codes have %d rows", declared, rows)
	}
}

func TestRowsAreConsistent(t *testing.T) {
	for code, row := range table {
		if g := row.Grace; g.Longest != 0 && g.Longest < g.Routine {
			t.Errorf("%s: work shortens its grace", code)
		}
		if row.RefusesSwitchover && row.Severity < NoFailover {
			t.Errorf("%s refuses a switchover, but leaves the verdict alone", code)
		}
		if supersedes(code, code, len(table)) {
			t.Errorf("%s supersedes itself, so problems could hide each other", code)
		}
	}
}

// supersedes follows the rows for at most so many steps.
func supersedes(from, to Code, steps int) bool {
	for _, list := range [][]Code{table[from].Supersedes, table[from].SupersedesAll} {
		for _, next := range list {
			if next == to || steps == 0 || supersedes(next, to, steps-1) {
				return true
			}
		}
	}
	return false
}

func TestAnUnknownCodeTakesNothingAway(t *testing.T) {
	p := Problem{Code: "of-a-later-release", Node: "db2"}
	if p.BarsTakeoverBy("db2") || len((Tracker{}).Reported(0, []Problem{p})) != 1 {
		t.Errorf("it is judged as %+v", p.Code.Row())
	}
}

func TestWhatIsSuperseded(t *testing.T) {
	full := Problem{Code: DiskFull, Group: "orders", Node: "db1"}
	for name, row := range map[string]struct {
		cause, effect Problem
		left          int
	}{
		"on the same node":      {full, Problem{Code: ServerDown, Group: "orders", Node: "db1"}, 1},
		"on another node":       {full, Problem{Code: ServerDown, Group: "orders", Node: "db2"}, 2},
		"in another group":      {full, Problem{Code: ServerDown, Group: "users", Node: "db1"}, 2},
		"a code without a link": {full, Problem{Code: Behind, Group: "orders", Node: "db1"}, 2},
		"a node's problem":      {Problem{Code: NotProvedOff, Group: "web", Node: "db1"}, Problem{Code: NodeSilent, Node: "db1"}, 1},
		"on every node":         {Problem{Code: LedgerNotFormed}, Problem{Code: NoQuorum, Node: "db2"}, 1},
	} {
		if got := WithoutSuperseded([]Problem{row.effect, row.cause}); len(got) != row.left || got[len(got)-1] != row.cause {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

package cli

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

var tiny = layout{width: 24, verbs: []string{"fence", "status"}}

func TestWrapLines(t *testing.T) {
	const green = "\x1b[32m✓ exactly 24 columns, ok\x1b[0m"
	for name, row := range map[string]struct{ text, want string }{
		"a line that fits stays": {"exactly twenty-four wide\n", "exactly twenty-four wide\n"},
		"words stay whole":       {"one two three four five six\n", "one two three four five\n  six\n"},
		"a question keeps its space": {
			"one two three four five six? ", "one two three four five\n  six? ",
		},
		"an item goes on under its text": {"  1. one two three four five", "  1. one two three four\n     five"},
		"a number keeps its unit":        {"it was down for some 1.5 s", "it was down for some\n  1.5 s"},
		"colours take no room":           {green, green},
		"a long word has its own line": {
			"see /a/path/that/is/longer/than/a/line too", "see\n  /a/path/that/is/longer/than/a/line\n  too",
		},
		"a command in a sentence stays together": {
			"first run solevip fence db1, then wait", "first run\n  solevip fence db1,\n  then wait",
		},
		"a long command stays whole": {
			"next: solevip fence db1 --reason 'it, too' && ssh db1 true",
			"next:\n  solevip fence db1 --reason 'it, too' && ssh db1 true",
		},
		"a sentence about the program is wrapped": {
			"hint: solevip moves the addresses in /etc", "hint: solevip moves the\n  addresses in /etc",
		},
		"a marked line stays whole": {keepWhole + "  GRANT ALL ON shop.* TO app", "  GRANT ALL ON shop.* TO app"},
	} {
		if got := tiny.wrapLines(row.text); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestWrappingKeepsEveryWord(t *testing.T) {
	words := append(strings.Fields(`a solevip status ssh --to next: so; ' " (1 s ü`), "", "\t", "\xff")
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOf(rapid.SampledFrom(words)).Draw(t, "words"), " ")
		l := layout{rapid.IntRange(0, 50).Draw(t, "width"), tiny.verbs}
		if got := l.wrapLines(text); !slices.Equal(strings.Fields(got), strings.Fields(text)) {
			t.Fatalf("got %q", got)
		}
	})
}

func TestFillParagraphs(t *testing.T) {
	const long = "one two three four five six"
	for name, row := range map[string]struct{ text, want string }{
		"a sentence is filled anew": {long + "\nseven\n", "one two three four five\nsix seven\n"},
		"paragraphs stay apart":     {long + "\n\nseven\n", "one two three four five\nsix\n\nseven\n"},
		"an example stays whole":    {"  " + long + "   # why\n", "  " + long + "   # why\n"},
	} {
		if got := tiny.wrapLines(tiny.fillParagraphs(row.text)); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestTable(t *testing.T) {
	rows := [][]string{
		{"NODE", "ERROR", "STATE", "WHY"},
		{"db1", "-", "off", "the holder stopped responding, and was fenced"},
		{"db2", "-", "online", "-"},
	}
	for width, want := range map[int]string{
		0: "NODE  ERROR  STATE   WHY\n" +
			"db1   -      off     the holder stopped responding, and was fenced\n" +
			"db2   -      online  -\n",
		50: "NODE  STATE   WHY\n" +
			"db1   off     the holder stopped responding, and\n" +
			"              was fenced\n" +
			"db2   online  -\n",
		40: "NODE  STATE\n" +
			"db1   off\n" +
			"    why: the holder stopped responding,\n" +
			"      and was fenced\n" +
			"db2   online\n",
	} {
		l := layout{width: width}
		if got := l.wrapLines(l.formatTable(rows)); got != want {
			t.Errorf("at %d columns:\n%s", width, got)
		}
	}
}

func TestAWordThatIsTooLongForItsColumnGetsTheColumnsName(t *testing.T) {
	const uuid = "47a984d3-a0da-f380-9257-1d6b0039dd30"
	got := layout{width: 52}.formatTable([][]string{{"DEVICE", "IDENTITY"}, {"ipmi 10.77.1.11", uuid}})
	if want := "DEVICE\nipmi 10.77.1.11\n    identity: " + uuid + "\n"; got != want {
		t.Errorf("got:\n%s", got)
	}
}

func TestACommandStaysInItsColumn(t *testing.T) {
	got := layout{width: 60}.wrapLines("warning  peer db1  start the daemon:\n" + keepWhole + "    solevip run")
	if want := "warning  peer db1  start the daemon:\n                   solevip run"; got != want {
		t.Errorf("got:\n%s", got)
	}
}

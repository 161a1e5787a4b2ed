package cli

import (
	"testing"

	"github.com/creack/pty"
)

func TestATerminalGetsWholeWords(t *testing.T) {
	controller, terminal, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer controller.Close()
	defer terminal.Close()
	if err := pty.Setsize(terminal, &pty.Winsize{Rows: 24, Cols: 12}); err != nil {
		t.Fatal(err)
	}
	const text = "just fits in\n  one two three  four five\n/a/path/that/is/too/long stays\nand a question:"
	const want = "just fits in\n  one two\n  three\n  four five\n/a/path/that/is/too/long stays\nand a\nquestion:"
	if got := Fit(terminal, text); got != want {
		t.Errorf("got:\n%s", got)
	}
	if got := Fit(t.Output(), text); got != text {
		t.Errorf("a pipe got:\n%s", got)
	}
}

func TestWrap(t *testing.T) {
	for name, row := range map[string]struct{ text, want string }{
		"a sentence is filled anew": {"one two three four\nfive six seven\n", "one two three\nfour five six\nseven\n"},
		"a finished one is not":     {"one two three four.\nFive\n", "one two three\nfour.\nFive\n"},
		"paragraphs stay apart":     {"one two three four\n\nfive\n", "one two three\nfour\n\nfive\n"},
		"a command stays whole": {
			"one two three four:\n  ssh db1 solevip status   # why\n",
			"one two three\nfour:\n  ssh db1 solevip status   # why\n",
		},
	} {
		if got := wrap(row.text, 14); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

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

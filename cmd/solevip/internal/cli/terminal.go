package cli

import (
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// terminal is an output that wraps each line to the terminal's present width. It keeps no state, so
// a line must come in one write. Pipes and files get no terminal, and so keep one record a line.
type terminal struct {
	file  *os.File
	verbs []string // of solevip
}

// FitToTerminal makes a command's outputs wrap their lines, if they are terminals. That includes the
// help, and the commands below it.
func FitToTerminal(root *cobra.Command) {
	var verbs []string
	for _, c := range root.Commands() {
		verbs = append(verbs, c.Name())
	}
	fit := func(w io.Writer) io.Writer {
		if f, ok := w.(*os.File); ok && IsTerminal(f) {
			return terminal{f, verbs}
		}
		return w
	}
	root.SetOut(fit(root.OutOrStdout()))
	root.SetErr(fit(root.ErrOrStderr()))

	help := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		out, text := c.OutOrStdout(), new(strings.Builder)
		c.SetOut(text)
		help(c, args)
		c.SetOut(out)
		_, _ = io.WriteString(out, Fit(out, text.String()))
	})
}

func (t terminal) Fd() uintptr { return t.file.Fd() }

func (t terminal) Write(text []byte) (int, error) {
	if _, err := t.file.WriteString(t.layout().wrapLines(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}

func (t terminal) layout() layout { return layout{TerminalWidth(t), t.verbs} }

// Verbatim is w without the wrapping. It is for what a program reads even from a terminal, as after
// ssh -t: JSON, files and logs. A child process needs it to inherit the terminal.
func Verbatim(w io.Writer) io.Writer {
	if t, ok := w.(terminal); ok {
		return t.file
	}
	return w
}

// IsTerminal reports whether an input or an output is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(interface{ Fd() uintptr })
	return ok && term.IsTerminal(int(f.Fd()))
}

// TerminalWidth is the number of columns of a terminal. It is 0 for any other output, and for a
// terminal that doesn't know its size.
func TerminalWidth(w io.Writer) int {
	if t, ok := w.(terminal); ok {
		if width, _, err := term.GetSize(int(t.Fd())); err == nil {
			return width
		}
	}
	return 0
}

// WithCommand joins a text and a command for pasting, for writing to w. On a terminal the command has
// a line of its own, which is never wrapped. The command may be "".
func WithCommand(w io.Writer, text, command string) string {
	if _, ok := w.(terminal); ok && command != "" {
		return text + "\n" + keepWhole + indentationOf(text) + hangingIndent + command
	}
	return strings.TrimRight(text+" "+command, " ")
}

// Fit prepares a page of prose, such as a help text, for writing to w. On a terminal its paragraphs
// are filled anew. Indented lines other than a table's are examples, and stay whole for pasting.
func Fit(w io.Writer, text string) string {
	if t, ok := w.(terminal); ok {
		return t.layout().fillParagraphs(text)
	}
	return text
}

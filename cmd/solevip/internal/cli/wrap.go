package cli

import (
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// Fit wraps a text to the width of a terminal. For any other output it changes nothing.
func Fit(w io.Writer, text string) string {
	if width := TerminalWidth(w); width > 0 {
		return wrap(text, width)
	}
	return text
}

// TerminalWidth is the number of columns of a terminal, and 0 for any other output.
func TerminalWidth(w io.Writer) int {
	if f, ok := w.(interface{ Fd() uintptr }); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil {
			return width
		}
	}
	return 0
}

// FitHelp applies [Fit] to the help of a command, and of those below it.
func FitHelp(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		out, text := c.OutOrStdout(), new(strings.Builder)
		c.SetOut(text)
		help(c, args)
		c.SetOut(out)
		_, _ = io.WriteString(out, Fit(out, text.String()))
	})
}

// tableRow is an indented line with columns. A command's comment is no column.
var tableRow = regexp.MustCompile(`^ +\S[^#]*  [^ #]`)

// wrap breaks long lines between words, and keeps their indentation. A sentence that goes on in the
// next line is filled anew. Indented lines other than a table's are commands, which stay whole so
// that they can be pasted.
func wrap(text string, width int) string {
	var out strings.Builder
	lines := strings.SplitAfter(text, "\n")
	for i, line := range lines {
		indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
		whole, broken := indent != "" && !tableRow.MatchString(line), false
		for !whole && len(strings.TrimRight(line, "\n")) > width {
			at := strings.LastIndexByte(line[:width+1], ' ')
			if at <= len(indent) {
				break
			}
			out.WriteString(strings.TrimRight(line[:at], " ") + "\n")
			line, broken = indent+strings.TrimLeft(line[at:], " "), true
		}
		if broken && indent == "" && i+1 < len(lines) && strings.IndexAny(lines[i+1]+"\n", " \n") > 0 &&
			!strings.HasSuffix(line, ".\n") {
			lines[i+1] = strings.TrimSuffix(line, "\n") + " " + lines[i+1]
		} else {
			out.WriteString(line)
		}
	}
	return out.String()
}

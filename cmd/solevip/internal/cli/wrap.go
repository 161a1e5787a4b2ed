package cli

import (
	"io"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// Fit wraps a text to the width of a terminal. For any other output it changes nothing.
func Fit(w io.Writer, text string) string {
	if f, ok := w.(interface{ Fd() uintptr }); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return wrap(text, width)
		}
	}
	return text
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

// wrap breaks long lines between words, and keeps their indentation.
func wrap(text string, width int) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
		for len(strings.TrimRight(line, "\n")) > width {
			at := strings.LastIndexByte(line[:width+1], ' ')
			if at <= len(indent) {
				break
			}
			out.WriteString(strings.TrimRight(line[:at], " ") + "\n")
			line = indent + strings.TrimLeft(line[at:], " ")
		}
		out.WriteString(line)
	}
	return out.String()
}

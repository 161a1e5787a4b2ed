package cli

import (
	"io"
	"os"
)

// palette has the terminal's colour for each class of answer of the status page. A nil palette
// leaves text as it is.
type palette map[string]string

// PaletteFor has colours only for a terminal, and not when NO_COLOR is set.
func PaletteFor(w io.Writer) palette {
	if !IsTerminal(w) || os.Getenv("NO_COLOR") != "" || os.Getenv("TERM") == "dumb" {
		return nil
	}
	return palette{"yes": "32", "no": "1;31", "unknown": "1;33", "todo": "1;33"}
}

// Paint wraps a text in the colour of its class.
func (p palette) Paint(class, text string) string {
	if p[class] == "" {
		return text
	}
	return "\x1b[" + p[class] + "m" + text + "\x1b[0m"
}

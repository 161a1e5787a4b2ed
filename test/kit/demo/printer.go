package demo

import (
	"fmt"
	"io"
	"strings"
)

// width is the length of the longest line.
const width = 100

type printer struct{ io.Writer }

func (p printer) paragraph(format string, args ...any) { p.wrap("", fmt.Sprintf(format, args...)) }
func (p printer) detail(format string, args ...any)    { p.wrap("   ", fmt.Sprintf(format, args...)) }

func (p printer) step(number int, title string) {
	fmt.Fprintf(p, "\n%d. %s%s\n", number, strings.ToUpper(title[:1]), title[1:])
}

// wrap prints a text behind its heading, and goes on below it where the line is full.
func (p printer) wrap(heading, text string) {
	line := heading
	empty := true
	for _, word := range strings.Fields(text) {
		if !empty && len(line)+len(word) > width {
			fmt.Fprintln(p, strings.TrimRight(line, " "))
			line = strings.Repeat(" ", len(heading))
		}
		line += word + " "
		empty = false
	}
	fmt.Fprintln(p, strings.TrimRight(line, " "))
}

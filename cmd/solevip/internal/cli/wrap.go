package cli

import (
	"regexp"
	"strings"
	"unicode"
)

// layout breaks lines between words. With a width of 0 it breaks none.
type layout struct {
	width int
	verbs []string // of solevip
}

const (
	// keepWhole begins a line that must not be wrapped. Unicode reserves it for a program's own use.
	keepWhole = "\ufdd0"
	// hangingIndent is for commands, and for cells that stand below their row.
	hangingIndent = "    "
	// narrowestColumn is the least width in which wrapped sentences are still easy to read.
	narrowestColumn = 32
)

var (
	escapeSequence = regexp.MustCompile("\x1b\\[[0-9;]*[A-Za-z]")
	// bullet is a line's indentation, with the number or sign of a list's item.
	bullet = regexp.MustCompile(`^ *([0-9]+\. |[!-] )?`)
	// columnGap ends where a column begins.
	columnGap = regexp.MustCompile(`\S  +`)
	// tableRow is an indented line with columns. A command's comment is no column.
	tableRow = regexp.MustCompile(`^ +\S[^#]*  [^ #]`)
)

// Columns is the width of a text on a terminal, if no letter is of double width.
func Columns(text string) int {
	if strings.Contains(text, "\x1b") {
		text = escapeSequence.ReplaceAllString(text, "")
	}
	n := 0
	for _, r := range text {
		if !unicode.IsControl(r) && !unicode.Is(unicode.Mn, r) {
			n++
		}
	}
	return n
}

func indentationOf(line string) string { return strings.TrimSuffix(line, strings.TrimLeft(line, " ")) }

func (l layout) fits(line string) bool { return l.width == 0 || Columns(line) <= l.width }

// wrapLines wraps each line of a text by itself.
func (l layout) wrapLines(text string) string {
	lines, above := strings.Split(text, "\n"), ""
	for i, line := range lines {
		if whole, marked := strings.CutPrefix(line, keepWhole); marked {
			lines[i] = l.alignBelow(above, whole)
		} else if !l.fits(line) {
			lines[i] = strings.Join(l.breakLine(line, l.continuationColumn(line)), "\n")
		}
		above = line
	}
	return strings.Join(lines, "\n")
}

// alignBelow indents a command as far as the last column of the line above, if it fits there.
func (l layout) alignBelow(above, command string) string {
	aligned := strings.Repeat(" ", l.continuationColumn(above)) + strings.TrimLeft(command, " ")
	if len(aligned) > len(command) && l.fits(aligned) {
		return aligned
	}
	return command
}

// continuationColumn is where a wrapped line goes on: in its last column that has room for sentences,
// under the text of a list's item, or else a little further in than it began.
func (l layout) continuationColumn(line string) int {
	start := bullet.FindString(line)
	column := len(start)
	if strings.TrimSpace(start) == "" {
		column += 2
	}
	for _, gap := range columnGap.FindAllStringIndex(line, -1) {
		if at := Columns(line[:gap[1]]); at <= l.width-narrowestColumn {
			column = at
		}
	}
	return column
}

// breakLine breaks a line between phrases, and indents the lines after the first.
func (l layout) breakLine(line string, indent int) []string {
	var lines []string
	current, continuation := "", strings.Repeat(" ", indent)
	for _, phrase := range l.splitPhrases(line) {
		bare := strings.TrimLeft(phrase, " ")
		switch {
		case current == "" || bare == "" || l.fits(current+phrase):
			current += phrase
		case l.fits(continuation + bare):
			lines, current = append(lines, current), continuation+bare
		case l.fits(hangingIndent+bare) || !l.fits(bare):
			lines, current = append(lines, current), continuation[:min(indent, len(hangingIndent))]+bare
		default:
			lines, current = append(lines, current), bare
		}
	}
	return append(lines, current)
}

// fillParagraphs wraps the lines that begin at the margin. The end of a wrapped line joins the next
// line of its paragraph. Examples are marked to stay whole, and tables are left to
// [layout.wrapLines].
func (l layout) fillParagraphs(text string) string {
	var out []string
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		switch {
		case l.fits(line) || tableRow.MatchString(line):
			out = append(out, line)
		case strings.HasPrefix(line, " "):
			out = append(out, keepWhole+line)
		default:
			broken := l.breakLine(line, 0)
			last := len(broken) - 1
			goesOn := i+1 < len(lines) && strings.IndexAny(lines[i+1]+"\n", " \n") > 0
			if goesOn && last > 0 {
				broken, lines[i+1] = broken[:last], broken[last]+" "+lines[i+1]
			}
			out = append(out, broken...)
		}
	}
	return strings.Join(out, "\n")
}

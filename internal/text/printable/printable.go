// Package printable makes text from hooks, devices, files and operators safe to show. Such text
// cannot move the cursor, start a line of its own, or reverse the text after it.
//
// It is for output that people read. JSON and the log keep the original text, and quote it.
package printable

import (
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/solevip/solevip/internal/text/rewrite"
)

var colour = regexp.MustCompile("\x1b\\[[0-9;:]*[mK]")

// Line returns the text as one line. Colours are removed, line breaks and tabs become spaces, and
// other control characters are written as escapes, such as \x1b.
func Line(text string) string {
	if !strings.ContainsFunc(text, isControl) && utf8.ValidString(text) {
		return text
	}
	var b strings.Builder
	for _, r := range colour.ReplaceAllString(text, "") {
		switch {
		case !isControl(r):
			b.WriteRune(r)
		case unicode.IsSpace(r):
			b.WriteByte(' ')
		default:
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return b.String()
}

func isControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Lines is [Line] for a text whose line breaks are intended.
func Lines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = Line(lines[i])
	}
	return strings.Join(lines, "\n")
}

// Shorten cuts a text to at most limit bytes. It leaves out the middle, because a message has its
// subject at the start and its cause at the end.
func Shorten(text string, limit int) string {
	const gap = "[...]"
	if len(text) <= limit {
		return text
	}
	half := (limit - len(gap)) / 2
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}

// Truncate keeps at most limit bytes from the start of a text. It adds the mark if it cuts.
func Truncate(text string, limit int, mark string) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + mark
}

// Copy returns a copy of v with [Line] applied to every exported string in it.
func Copy[T any](v T) T {
	return rewrite.Strings(v, func(_ reflect.StructField, text string) string { return Line(text) })
}

// WithReason adds a reason in parentheses, if there is one.
func WithReason(what, why string) string {
	if why == "" {
		return what
	}
	return what + " (" + why + ")"
}

// Package textlint finds what editors, chats and web pages add to a text without people noticing:
// invisible characters, typographic quotes, tabs, code fences and wrong encodings.
//
// It names and locates them. The caller decides whether one is an error. The package parses no YAML
// and reads no file.
package textlint

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/solevip/solevip/config/internal/report"
)

// NoBreakSpace looks like a space, but YAML does not treat it as one.
const NoBreakSpace = '\u00a0'

const (
	zeroWidths = "\u00ad\u200b\u200c\u200d\u200e\u200f\u202f\u2060\ufeff"
	invisibles = string(NoBreakSpace) + zeroWidths
)

// Invisible names the first character of a text that is invisible or looks like an ordinary space.
func Invisible(text string) (string, bool) {
	i := strings.IndexAny(text, invisibles)
	if i < 0 {
		return "", false
	}
	r := []rune(text[i:])[0]
	if r == NoBreakSpace {
		return "a no-break space", true
	}
	return fmt.Sprintf("an invisible character (%U)", r), true
}

// Visible returns a text without the characters that [Invisible] finds.
func Visible(text string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(invisibles, r) {
			return -1
		}
		return r
	}, text)
}

// Quoted reports whether a text is enclosed in quotes of any kind.
func Quoted(text string) bool {
	r := []rune(text)
	return len(r) > 1 && strings.ContainsRune(`"'“”„‘’`, r[0]) && strings.ContainsRune(`"'“”‘’`, r[len(r)-1])
}

// BeginsWithTypographicQuote reports whether a text begins with a quote that YAML does not know.
func BeginsWithTypographicQuote(text string) bool {
	return strings.IndexAny(text, "“”„‟‘’‚‛«»") == 0
}

// NotUTF8 finds the first byte that is not UTF-8 text.
func NotUTF8(b []byte) (report.Position, bool) {
	m := report.Position{Line: 1, Column: 1}
	for len(b) > 0 {
		r, n := utf8.DecodeRune(b)
		if r == utf8.RuneError && n == 1 || r == 0 {
			return m, true
		}
		m.Column++
		if r == '\n' {
			m = report.Position{Line: m.Line + 1, Column: 1}
		}
		b = b[n:]
	}
	return m, false
}

// TabIndent finds the first line that is indented with a tab.
func TabIndent(b []byte) (report.Position, bool) {
	for i, line := range strings.Split(string(b), "\n") {
		indent := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
		if tab := strings.IndexByte(indent, '\t'); tab >= 0 && len(indent) < len(line) {
			return report.Position{Line: i + 1, Column: tab + 1}, true
		}
	}
	return report.Position{}, false
}

var noBreakSeparator = regexp.MustCompile(`(?m)^[^#\n]*?(?:^ *|: *|- *)(\x{a0})`)

// NoBreakSeparator finds the first no-break space at a place where YAML needs an ordinary space.
func NoBreakSeparator(b []byte) (report.Position, bool) {
	m := noBreakSeparator.FindSubmatchIndex(b)
	if m == nil {
		return report.Position{}, false
	}
	return positionOf(b, m[2]), true
}

var (
	codeFence      = regexp.MustCompile("(?m)^ *(```|~~~)")
	inIndentation  = regexp.MustCompile(`(?m)^ *([` + zeroWidths + `]+)[ -]`)
	afterIndicator = regexp.MustCompile(`(?m)^[^#\n]*[:-]([` + zeroWidths + `])`)
)

// CodeFence finds the first Markdown code fence, and returns its characters.
func CodeFence(b []byte) (fence string, at report.Position, found bool) { return find(b, codeFence) }

// ZeroWidthIndent finds and names the first zero-width character in a line's indentation. The text
// may still be valid YAML, but the keys that follow then belong to another mapping.
func ZeroWidthIndent(b []byte) (name string, at report.Position, found bool) {
	return findInvisible(b, inIndentation)
}

// ZeroWidthSeparator finds and names a zero-width character after a colon or a hyphen, where YAML
// needs a space.
func ZeroWidthSeparator(b []byte) (name string, at report.Position, found bool) {
	return findInvisible(b, afterIndicator)
}

func findInvisible(b []byte, pattern *regexp.Regexp) (string, report.Position, bool) {
	text, at, found := find(b, pattern)
	name, _ := Invisible(text)
	return name, at, found
}

// find returns the text and the position of the group in a pattern's first match.
func find(b []byte, pattern *regexp.Regexp) (string, report.Position, bool) {
	m := pattern.FindSubmatchIndex(b)
	if m == nil {
		return "", report.Position{}, false
	}
	return string(b[m[2]:m[3]]), positionOf(b, m[2]), true
}

func positionOf(b []byte, offset int) report.Position {
	line := bytes.LastIndexByte(b[:offset], '\n') + 1
	return report.Position{Line: bytes.Count(b[:line], []byte("\n")) + 1, Column: len([]rune(string(b[line:offset]))) + 1}
}

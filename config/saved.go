package config

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Editors, chats and web pages put more into a text than people see. What is marked is read as it was meant; what may be meant is a warning.

const (
	noBreakSpace = '\u00a0'
	zeroWidths   = "\u00ad\u200b\u200c\u200d\u200e\u200f\u202f\u2060\ufeff"
	invisibles   = string(noBreakSpace) + zeroWidths
)

// invisible finds a character that nobody sees, or takes for an ordinary space.
func invisible(text string) (string, bool) {
	i := strings.IndexAny(text, invisibles)
	if i < 0 {
		return "", false
	}
	r := []rune(text[i:])[0]
	if r == noBreakSpace {
		return "a no-break space", true
	}
	return fmt.Sprintf("an invisible character (%U)", r), true
}

// visible is a text without its invisible characters.
func visible(text string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(invisibles, r) {
			return -1
		}
		return r
	}, text)
}

// asSeen reports a key with an invisible character, and returns the key that people see there. So
// that key isn't also reported as missing.
func (d *document) asSeen(k *yaml.Node, path string) *yaml.Node {
	what, has := invisible(k.Value)
	if !has {
		return k
	}
	seen := *k
	seen.Value = strings.TrimSpace(visible(k.Value))
	d.wrongAt(k, join(path, seen.Value), "the key has "+what+" in it", "type it anew")
	return &seen
}

// quoted reports whether a text stands in quotes of any kind.
func quoted(text string) bool {
	r := []rune(text)
	return len(r) > 1 && strings.ContainsRune(`"'“”„‘’`, r[0]) && strings.ContainsRune(`"'“”‘’`, r[len(r)-1])
}

// look warns of what a value has beside what people see.
func (d *document) look(n *yaml.Node, path string) {
	if what, ok := invisible(n.Value); ok {
		d.doubt(path, "has "+what+" in it", "type it anew, unless it is meant")
	}
	if n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) == 0 && strings.IndexAny(n.Value, "“”„‟‘’‚‛«»") == 0 {
		d.doubt(path, "begins with a typographic quote, which is part of the value", `write " or ', or no quotes`)
	}
}

// blankOfNoUse is a no-break space where YAML needs an ordinary one.
var blankOfNoUse = regexp.MustCompile(`(?m)^[^#\n]*?(?:^ *|: *|- *)(\x{a0})`)

func noBreak(b []byte) (mark, bool) {
	m := blankOfNoUse.FindSubmatchIndex(b)
	if m == nil {
		return mark{}, false
	}
	return markAt(b, m[2]), true
}

func markAt(b []byte, offset int) mark {
	line := bytes.LastIndexByte(b[:offset], '\n') + 1
	return mark{bytes.Count(b[:line], []byte("\n")) + 1, len([]rune(string(b[line:offset]))) + 1}
}

var (
	codeFence = regexp.MustCompile("(?m)^ *(```|~~~)")
	// inIndentation may leave valid YAML, in which the keys that follow belong to another mapping.
	inIndentation = regexp.MustCompile(`(?m)^ *([` + zeroWidths + `]+)[ -]`)
	// afterIndicator stands where YAML needs a space.
	afterIndicator = regexp.MustCompile(`(?m)^[^#\n]*[:-]([` + zeroWidths + `])`)
)

// pasted finds what a chat or a web page has put into a text that isn't YAML.
func (d *document) pasted(b []byte) (Problem, bool) {
	if m := codeFence.FindSubmatchIndex(b); m != nil {
		fence := string(b[m[2]:m[3]])
		return d.problem(markAt(b, m[2]), "", "a Markdown code fence ("+fence+") is in the file", "remove the lines with "+fence+", and any text around them"), true
	}
	return d.zeroWidth(b, afterIndicator)
}

// zeroWidth reports the invisible character in the group of a pattern's first match.
func (d *document) zeroWidth(b []byte, where *regexp.Regexp) (Problem, bool) {
	m := where.FindSubmatchIndex(b)
	if m == nil {
		return Problem{}, false
	}
	what, _ := invisible(string(b[m[2]:m[3]]))
	return d.problem(markAt(b, m[2]), "", what+" stands here", "type the line anew"), true
}

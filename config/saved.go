package config

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/solevip/solevip/internal/input"
)

// Editors, chats and web pages put more into a text than people see. What is marked is read as it was meant; what may be meant is a warning.

// marked reports whether a file begins with a byte-order mark.
func marked(file string) bool {
	if input.IsSpecial(file) {
		return false
	}
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	var b [3]byte
	_, _ = io.ReadFull(f, b[:]) // fewer are no mark
	return string(b[:]) == "\xef\xbb\xbf" || string(b[:2]) == "\xfe\xff" || string(b[:2]) == "\xff\xfe"
}

const noBreakSpace = '\u00a0'

// invisible finds a character that nobody sees, or takes for an ordinary space.
func invisible(text string) (string, bool) {
	i := strings.IndexAny(text, "\u00a0\u00ad\u200b\u200c\u200d\u200e\u200f\u202f\u2060\ufeff")
	if i < 0 {
		return "", false
	}
	r := []rune(text[i:])[0]
	if r == noBreakSpace {
		return "a no-break space", true
	}
	return fmt.Sprintf("an invisible character (%U)", r), true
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
	line := bytes.LastIndexByte(b[:m[2]], '\n') + 1
	return mark{bytes.Count(b[:line], []byte("\n")) + 1, len([]rune(string(b[line:m[2]]))) + 1}, true
}

package keepalived

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/solevip/solevip/internal/host/input"
)

var (
	errNotText = errors.New("is not text; save it as UTF-8")
	errOnlyCR  = errors.New("the lines end with CR alone, so keepalived reads them as one; save it with LF as the line end")
)

// linesOf cuts a file into lines, which end with LF or CR LF.
func linesOf(b []byte) ([]string, error) {
	b, err := input.Decode(b)
	if err != nil || slices.Contains(b, 0) {
		return nil, errNotText
	}
	text := strings.ToValidUTF8(string(b), string(utf8.RuneError))
	if body := strings.TrimSpace(text); strings.Contains(body, "\r") && !strings.Contains(body, "\n") {
		return nil, errOnlyCR
	}
	return strings.Split(text, "\n"), nil
}

// blanks makes spaces of the other characters that separate words in keepalived, and a ? of a byte that isn't text.
var blanks = strings.NewReplacer("\r", " ", "\f", " ", "\v", " ", string(utf8.RuneError), "?")

// content is a line without its comment and the blanks around it. It reports characters that
// look like others, which come with text that was copied from a web page.
func (r *reader) content(raw string, at Place) string {
	text := uncomment(raw)
	keyword := cmp.Or(leadingName(strings.TrimSpace(text)), "line")
	if strings.Contains(strings.TrimSpace(raw), "\r") {
		r.log.add(at, Changed, keyword, "a CR alone ends no line: what follows it belongs to this line, or to its comment, as in keepalived")
	}
	if i := strings.IndexFunc(text, deceives); i >= 0 && strings.TrimSpace(text) != "" {
		r.log.add(at, Changed, keyword, deception(text, i))
	}
	return strings.TrimSpace(blanks.Replace(text))
}

// deceives reports whether a character can't be seen, looks like a blank or a quote, or stands for a byte that isn't UTF-8.
func deceives(c rune) bool {
	return c > unicode.MaxASCII && (unicode.IsSpace(c) || unicode.In(c, unicode.Cf, unicode.Pi, unicode.Pf) || c == utf8.RuneError)
}

// deception says what becomes of such a character at an index of a line.
func deception(text string, i int) string {
	switch c, _ := utf8.DecodeRuneInString(text[i:]); {
	case c == utf8.RuneError:
		return "the line has a byte that isn't UTF-8, which becomes a ?; save the file as UTF-8"
	case unicode.In(c, unicode.Pi, unicode.Pf):
		return fmt.Sprintf("the line has a typographic quote (%U), which holds no words together, as in keepalived; retype it", c)
	case !unicode.IsSpace(c):
		return fmt.Sprintf("the line has an invisible character (%U), which is part of a word, as in keepalived; retype the line", c)
	case strings.TrimSpace(text[:i]) == "" || strings.TrimSpace(text[i:]) == "":
		return fmt.Sprintf("the line begins or ends with a no-break or other special space (%U), which is left out here; keepalived takes it for part of a word, and may ignore the line", c)
	default:
		return fmt.Sprintf("the line has a no-break or other special space (%U), which separates no words, as in keepalived; retype it", c)
	}
}

// leadingName is the letters, digits and underscores that a text begins with. A note about a line with a password may show that much.
func leadingName(s string) string {
	if i := strings.IndexFunc(s, func(c rune) bool { return c != '_' && !unicode.IsLetter(c) && !unicode.IsDigit(c) }); i >= 0 {
		return s[:i]
	}
	return s
}

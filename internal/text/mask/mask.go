// Package mask hides secrets in what others say: a server's refusal, an agent's last line. It knows no secrets itself.
package mask

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"html"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// shortestSecret keeps "1" and "on" from being blotted out of every error, in bytes.
const shortestSecret = 4

// Secrets hides them in a text of somebody else's, in whatever spelling they come back: plain, in base64 or hex, and any of these escaped
// for a URL, JSON, HTML or a mail, up to three times over. A text that is to be shortened is masked first: half a secret isn't found.
func Secrets(text string, secrets []string) string {
	var forms []form
	for _, s := range secrets {
		if len(s) >= shortestSecret {
			forms = append(forms, formsOf(s)...)
		}
	}
	if len(forms) == 0 {
		return text
	}
	var out strings.Builder
	end := 0
	for i, found := range find(as(text), forms, maxEscapes) {
		if i == 0 || found.from > end {
			out.WriteString(text[end:found.from])
			out.WriteString("***")
		}
		end = max(end, found.to)
	}
	return out.String() + text[end:]
}

const maxEscapes = 3

// form is a way to write a secret, apart from escapes.
type form struct {
	text  string
	space blank
	lower bool // in either letter case
	// before and after are how many characters beside it tell a part of the secret.
	before, after int
}

// blank is what white space in a form means.
type blank int

const (
	oneSpace blank = iota // however long it is: lines are broken there
	plus                  // the same as a plus sign, as in a query
	nothing               // long lines are broken anywhere
)

var blanks = map[blank]struct {
	is *regexp.Regexp
	as string
}{
	oneSpace: {regexp.MustCompile(`[\s\v\x{85}\pZ]+`), " "},
	plus:     {regexp.MustCompile(`[\s\v\x{85}\pZ+]+`), " "},
	nothing:  {regexp.MustCompile(`[\s\v\x{85}\pZ]+`), ""},
}

func formsOf(secret string) []form {
	out := []form{{text: hex.EncodeToString([]byte(secret)), space: nothing, lower: true}}
	for _, b := range []blank{oneSpace, plus} {
		if plain := strings.TrimSpace(blanks[b].is.ReplaceAllString(secret, " ")); len(plain) >= shortestSecret {
			out = append(out, form{text: plain, space: b})
		}
	}
	for _, code := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
		for others := range 3 { // bytes before it, such as a user's name: they shift its bits
			text := code.EncodeToString(append(make([]byte, others), secret...))
			bits := 8 * (others + len(secret))
			f := form{text: text[(8*others+5)/6 : bits/6], space: nothing}
			if others > 0 {
				f.before = 1
			}
			if bits%6 > 0 {
				f.after = 1
			}
			out = append(out, f)
		}
	}
	return out
}

// span is a part of the original text.
type span struct{ from, to int }

// find lists where the forms are, in order, also behind so many layers of escapes.
func find(v view, forms []form, escapes int) []span {
	var found []span
	views := map[blank]view{}
	for b, blank := range blanks {
		views[b] = v.replace(blank.is, func(string) string { return blank.as })
	}
	for _, f := range forms {
		in := views[f.space]
		text := in.text
		if f.lower {
			text = lower(text)
		}
		for at := 0; ; at++ {
			next := strings.Index(text[at:], f.text)
			if next < 0 {
				break
			}
			at += next
			first, last := max(at-f.before, 0), min(at+len(f.text)+f.after, len(text))-1
			found = append(found, span{in.of[first].from, in.of[last].to})
		}
	}
	for _, e := range escapings {
		if escapes > 0 && e.escape.MatchString(v.text) {
			found = append(found, find(v.replace(e.escape, e.means), forms, escapes-1)...)
		}
	}
	slices.SortFunc(found, func(a, b span) int { return a.from - b.from })
	return found
}

// lower changes no length, unlike strings.ToLower.
func lower(text string) string {
	b := []byte(text)
	for i, c := range b {
		if c >= 'A' && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
	return string(b)
}

// view is a text without some of its escapes.
type view struct {
	text string
	of   []span // what of the original each byte stands for
}

func as(text string) view {
	v := view{text, make([]span, len(text))}
	for i := range v.of {
		v.of[i] = span{i, i + 1}
	}
	return v
}

// replace is the view with something else for each match.
func (v view) replace(what *regexp.Regexp, means func(string) string) view {
	var text strings.Builder
	of := make([]span, 0, len(v.of))
	end := 0
	for _, m := range what.FindAllStringIndex(v.text, -1) {
		plain := means(v.text[m[0]:m[1]])
		text.WriteString(v.text[end:m[0]] + plain)
		of = append(of, v.of[end:m[0]]...)
		for range len(plain) {
			of = append(of, span{v.of[m[0]].from, v.of[m[1]-1].to})
		}
		end = m[1]
	}
	text.WriteString(v.text[end:])
	return view{text.String(), append(of, v.of[end:]...)}
}

// escapings are the ways to write a character otherwise.
var escapings = []struct {
	escape *regexp.Regexp
	means  func(string) string
}{
	{regexp.MustCompile(`%[0-9A-Fa-f]{2}`), hexByte}, // RFC 3986 §2.1
	{regexp.MustCompile(`&(?:#[0-9]+|#[xX][0-9A-Fa-f]+|[A-Za-z][A-Za-z0-9]*);?`), html.UnescapeString},
	{regexp.MustCompile(`(?:\\u[0-9A-Fa-f]{4})+|\\x[0-9A-Fa-f]{2}|\\[0-7]{3}|\\.`), unquote}, // JSON, and programming languages
	{regexp.MustCompile(`=(?:[0-9A-Fa-f]{2}|\r?\n)`), hexByte},                               // quoted-printable, RFC 2045 §6.7
}

// hexByte is what two digits behind a sign stand for; a line that goes on stands for nothing.
func hexByte(escape string) string {
	b, _ := hex.DecodeString(strings.TrimSpace(escape[1:]))
	return string(b)
}

const controls = "abfnrtv"

func unquote(escape string) string {
	switch c := escape[1]; {
	case len(escape) == 2 && strings.IndexByte(controls, c) >= 0:
		return string("\a\b\f\n\r\t\v"[strings.IndexByte(controls, c)])
	case len(escape) < 4:
	case c == 'u': // several at once: two may be one character
		var text string
		_ = json.Unmarshal([]byte(`"`+escape+`"`), &text) // digits can't be wrong
		return text
	case c == 'x':
		return hexByte(escape[1:])
	case c >= '0' && c <= '7':
		n, _ := strconv.ParseUint(escape[1:], 8, 16)
		return string([]byte{byte(n)})
	}
	return escape[1:]
}

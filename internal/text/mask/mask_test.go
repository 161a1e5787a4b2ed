package mask

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"
)

func TestSecrets(t *testing.T) {
	const token = "abcdEFGH/ijklMNOP+qrst"
	for _, row := range []struct{ name, secret, text, want string }{
		{"plain", token, "no token " + token + ".", "no token ***."},
		{"JSON as PHP writes it", token, `{"bad":"abcdEFGH\/ijklMNOP+qrst"}`, `{"bad":"***"}`},
		{"JSON by number", token, `abcdEFGH\u002fijklMNOP\u002Bqrst`, "***"},
		{"HTML", token, "<b>abcdEFGH/ijklMNOP&#43;qrst</b>", "<b>***</b>"},
		{"HTML within JSON", token, `"abcdEFGH/ijklMNOP\u0026#43;qrst"`, `"***"`},
		{"a URL", token, "GET /x?token=abcdEFGH%2FijklMNOP%2bqrst&a=b", "GET /x?token=***&a=b"},
		{"a URL within a URL", token, "next=%3Ftoken%3DabcdEFGH%252FijklMNOP%252Bqrst", "next=%3Ftoken%3D***"},
		{"spaces in a query", "correct horse", "q=correct+horse", "q=***"},
		{"a line that was broken", "correct horse", "not correct\r\n  horse!", "not ***!"},
		{"the login of a mail", "MailSecr3t-D4", "AUTH PLAIN " + base64.StdEncoding.EncodeToString([]byte("\x00mailer\x00MailSecr3t-D4")) + " refused", "AUTH PLAIN AG1haWxlcg*** refused"},
		{"the whole login", "\x00mailer\x00pw", "AUTH PLAIN AG1haWxlcgBwdw== refused", "AUTH PLAIN ***== refused"},
		{"base64 in lines", strings.Repeat("Secr3t", 12), "a\n" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("Secr3t", 12)))[:76] + "\n" +
			base64.StdEncoding.EncodeToString([]byte(strings.Repeat("Secr3t", 12)))[76:] + "\nb", "a\n***\nb"},
		{"several, side by side and overlapping", "hunter2", "hunter2hunter2, hunter2", "***, ***"},
		{"an empty one", "", "ordinary text", "ordinary text"},
		{"a short one", "on", "power on: YES, b24=", "power on: YES, b24="},
		{"a short one with space around it", "   a  ", "a cat sat", "a cat sat"},
		{"a word that the text has in parts only", "then", "the next", "the next"},
		{"what looks like an escape and is none", "hunter2", `C:\users\x 100% =? &c; %zz \u12`, `C:\users\x 100% =? &c; %zz \u12`},
		{"a secret that looks like an escape", "ab%41cd&amp;x", "is ab%41cd&amp;x, or ab%2541cd%26amp%3Bx", "is ***, or ***"},
	} {
		t.Run(row.name, func(t *testing.T) {
			if got := Secrets(row.text, []string{row.secret}); got != row.want {
				t.Errorf("%q becomes %q, want %q", row.text, got, row.want)
			}
		})
	}
}

// spellings are how a text comes back.
var spellings = map[string]func(r *rand.Rand, text string) string{
	"query":    func(_ *rand.Rand, s string) string { return url.QueryEscape(s) },
	"path":     func(_ *rand.Rand, s string) string { return url.PathEscape(s) },
	"percents": func(r *rand.Rand, s string) string { return each(r, s, "%%%02x", "%%%02X") },
	"printable": func(r *rand.Rand, s string) string {
		return each(r, s, "=%02X", "=%02X")
	},
	"JSON": func(_ *rand.Rand, s string) string {
		b, _ := json.Marshal(s)
		return string(b[1 : len(b)-1])
	},
	"PHP": func(_ *rand.Rand, s string) string {
		return strings.NewReplacer("/", `\/`, `\`, `\\`, `"`, `\"`).Replace(s)
	},
	"Go":      func(_ *rand.Rand, s string) string { q := fmt.Sprintf("%+q", s); return q[1 : len(q)-1] },
	"numbers": func(r *rand.Rand, s string) string { return each(r, s, `\u%04x`, `\u%04X`) },
	"HTML":    func(_ *rand.Rand, s string) string { return html.EscapeString(s) },
	"entities": func(r *rand.Rand, s string) string {
		return each(r, s, "&#%d;", "&#x%X;")
	},
}

// each writes every character in one of two ways.
func each(r *rand.Rand, text string, ways ...string) string {
	var out strings.Builder
	for _, c := range []byte(text) {
		fmt.Fprintf(&out, ways[r.IntN(len(ways))], c)
	}
	return out.String()
}

// TestNoSpellingOfASecretComesThrough, whatever the secret, the way it is written and the escapes around that.
func TestNoSpellingOfASecretComesThrough(t *testing.T) {
	const characters = `abcXYZ0189 !"#$%&'()*+,-./:;<=>?@[\]^_{|}~`
	names := []string{"query", "path", "percents", "printable", "JSON", "PHP", "Go", "numbers", "HTML", "entities"}
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		secret := "s" // no space at either end
		for range 6 + r.IntN(40) {
			secret += string(characters[r.IntN(len(characters))])
		}
		secret += "t"
		how, spelt, open := "plain", secret, 0 // open: characters that say nothing of the secret
		switch r.IntN(4) {
		case 0:
			others := r.IntN(3)
			code := []*base64.Encoding{base64.StdEncoding, base64.URLEncoding}[r.IntN(2)]
			how, spelt, open = "base64", code.EncodeToString([]byte("ab"[:others]+secret)), others*8/6
		case 1:
			how, spelt = "hex", hex.EncodeToString([]byte(secret))
			if r.IntN(2) == 0 {
				spelt = strings.ToUpper(spelt)
			}
		}
		begins := spelt[:open]
		spelt = strings.TrimRight(spelt[open:], "=") // padding, which may stay
		for range r.IntN(4) {
			name := names[r.IntN(len(names))]
			how, spelt = how+", "+name, spellings[name](r, spelt)
		}
		text := "refused: " + begins + spelt + " is wrong"
		if got, want := Secrets(text, []string{"another", secret}), "refused: "+begins+"*** is wrong"; got != want {
			t.Fatalf("seed %d: %q as %s: %q becomes %q", seed, secret, how, text, got)
		}
	}
}

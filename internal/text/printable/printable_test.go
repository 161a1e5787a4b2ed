package printable

import (
	"reflect"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

var rows = []struct{ name, text, want string }{
	{"any language stays", `Größe 数据库 שלום C:\new`, `Größe 数据库 שלום C:\new`},
	{"colours go", "\x1b[1;31mfailed\x1b[0m\x1b[K", "failed"},
	{"no second line", "a\nwarning: b\rc\td\u2028e", "a warning: b c d e"},
	{"no window title", "\x1b]0;title\a", `\x1b]0;title\a`},
	{"no cursor movement", "\x1b[2J\u009b2J\b\x7f", `\x1b[2J\u009b2J\b\x7f`},
	{"no reversed text", "a\u202eb", `a\u202eb`},
	{"no raw bytes", "a\x9b", "a\ufffd"},
}

func TestLine(t *testing.T) {
	for _, row := range rows {
		if got := Line(row.text); got != row.want {
			t.Errorf("%s: %q, want %q", row.name, got, row.want)
		}
	}
}

func FuzzLine(f *testing.F) {
	for _, row := range rows {
		f.Add(row.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := Line(text)
		if strings.ContainsFunc(got, unicode.IsControl) || Line(got) != got {
			t.Errorf("%q became %q", text, got)
		}
		if short := Shorten(got, 11); len(short) > 11 || !utf8.ValidString(short) {
			t.Errorf("%q was shortened to %q", got, short)
		}
	})
}

func TestCopyLeavesTheOriginalAlone(t *testing.T) {
	type tree struct {
		Text string
		List []string
		Map  map[string]string
		Next *tree
	}
	with := func(s string) tree {
		return tree{s, []string{s}, map[string]string{s: s}, &tree{Text: s, List: []string{}}}
	}
	original := with("a\nb")
	if got := Copy(original); !reflect.DeepEqual(got, with("a b")) || !reflect.DeepEqual(original, with("a\nb")) {
		t.Errorf("copy %+v, original %+v", got, original)
	}
}

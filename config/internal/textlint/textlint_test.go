package textlint

import (
	"testing"

	"github.com/solevip/solevip/config/internal/report"
)

func TestPositionsCountCharacters(t *testing.T) {
	type finder func([]byte) (report.Position, bool)
	unnamed := func(f func([]byte) (string, report.Position, bool)) finder {
		return func(b []byte) (report.Position, bool) {
			_, at, found := f(b)
			return at, found
		}
	}
	for name, row := range map[string]struct {
		find             finder
		flawed, harmless string
		column           int
	}{
		"Latin-1":                  {NotUTF8, "ä: \xe4", "ä: \ufffd", 4},
		"a tab":                    {TabIndent, " \ta: b", "a:\tb\n\t", 2},
		"a no-break space":         {NoBreakSeparator, "ä:\u00a0b", "# a:\u00a0b", 3},
		"a code fence":             {unnamed(CodeFence), " ~~~", "a: ~~~", 2},
		"zero width before a key":  {unnamed(ZeroWidthIndent), " \u200b a: b", "a: \u200b b", 2},
		"zero width after a colon": {unnamed(ZeroWidthSeparator), "ä:\u200b b", "# a:\u200b", 3},
	} {
		if at, found := row.find([]byte("first:\n" + row.flawed)); !found || at.Line != 2 || at.Column != row.column {
			t.Errorf("%s: found %v at %v, want column %d of line 2", name, found, at, row.column)
		}
		if _, found := row.find([]byte(row.harmless)); found {
			t.Errorf("%s: found in %q", name, row.harmless)
		}
	}
}

func TestInvisibleCharactersAreNamedAndRemoved(t *testing.T) {
	for text, want := range map[string]string{"äb": "", "ä\u00a0b": "a no-break space", "äb\u200b": "an invisible character (U+200B)"} {
		if name, found := Invisible(text); name != want || found != (want != "") || Visible(text) != "äb" {
			t.Errorf("%q: name %q, visible %q", text, name, Visible(text))
		}
	}
}

func TestQuoted(t *testing.T) {
	for text, want := range map[string]bool{`"a"`: true, "„a“": true, `"`: false, `"a`: false, "": false} {
		if Quoted(text) != want {
			t.Errorf("Quoted(%q) is %v", text, !want)
		}
	}
}

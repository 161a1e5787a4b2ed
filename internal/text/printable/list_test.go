package printable

import (
	"strings"
	"testing"
)

func TestLists(t *testing.T) {
	for names, want := range map[string][2]string{
		"":        {"", ""},
		"a":       {"a", "a"},
		"a b":     {"a and b", "a, b"},
		"a b c d": {"a, b, c and d", "a, b and 2 more"},
	} {
		if got := [2]string{List(strings.Fields(names)), ListFirst(strings.Fields(names), 2)}; got != want {
			t.Errorf("%q: got %q, want %q", names, got, want)
		}
	}
}

func TestTruncateSplitsNoCharacter(t *testing.T) {
	for text, want := range map[string]string{"abc": "abc", "abcd": "abc...", "abä": "ab..."} {
		if got := Truncate(text, 3, "..."); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

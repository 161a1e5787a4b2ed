package private

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
)

func TestOnlyRevealShowsTheText(t *testing.T) {
	const row = "card 4242-4242"
	text := New(row)
	err := fmt.Errorf("follow: %w", Attach(io.EOF, text))
	var out strings.Builder
	for _, v := range []any{text, &text, err, Attach(io.EOF, text), struct{ Exported, unexported Text }{text, text}, []Text{text}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%d"} {
			fmt.Fprintf(&out, verb+"\n", v)
		}
		slog.New(slog.NewTextHandler(&out, nil)).Info("", "v", v)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "v", v)
		if err := json.NewEncoder(&out).Encode(v); err != nil {
			t.Error(err)
		}
	}
	if strings.Contains(out.String(), row) {
		t.Errorf("the text is shown:\n%s", &out)
	}
	if Of(err).Reveal() != row || Of(err) != New(row) || !Of(io.EOF).IsZero() || err.Error() != "follow: EOF" {
		t.Errorf("%v has %q", err, Of(err).Reveal())
	}
}

package guest

import (
	"os"
	"strings"
	"testing"
)

func TestConsoleKeepsFirstAndLastFailure(t *testing.T) {
	for _, repeats := range []int{0, 300, 100_000} {
		m := Machine{Dir: t.TempDir()}
		text := "the cause\n" + strings.Repeat("a unit failed\n", repeats) + "the end\n"
		if err := os.WriteFile(m.path("console"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got := m.Console()
		if !strings.HasPrefix(got, "the cause\n") || !strings.HasSuffix(got, "the end\n") || len(got) > 9000 {
			t.Errorf("with %d failures the console has %d bytes:\n%.9000s", repeats, len(got), got)
		}
		if len(text) < 8000 && got != text {
			t.Errorf("a console of %d bytes was changed:\n%s", len(text), got)
		}
	}
}

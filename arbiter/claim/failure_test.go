package claim

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

func TestWhatIsShownOfAnErrorThatRepeats(t *testing.T) {
	for name, row := range map[string]struct {
		pause           time.Duration
		attempts, shown string
	}{
		"numbers change nothing":           {time.Second, "pid1 pid22 pid3", "pid1 pid1 pid1"},
		"another error is shown at once":   {time.Second, "a a b b a", "a a b b a"},
		"random names settle":              {time.Second, "a b c d e", "a b b b b"},
		"until one of them repeats":        {time.Second, "a b c d d", "a b b b d"},
		"a much later attempt begins anew": {time.Hour, "a b c pid1 pid2", "a b c pid1 pid2"},
	} {
		var l lastError
		var shown []string
		for i, detail := range strings.Fields(row.attempts) {
			l.note(time.Duration(i)*row.pause, 1, problem.Failure{Step: problem.StepPromote, Detail: detail})
			shown = append(shown, l.shown.Detail)
		}
		if got := strings.Join(shown, " "); got != row.shown {
			t.Errorf("%s: got %s, want %s", name, got, row.shown)
		}
	}
}

package reload

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/config"
)

func problemsFor(n int) (all config.Errors) {
	for i := range n {
		all = append(all, config.Problem{File: "solevip.yaml", Line: i + 1, Key: strings.Repeat("<", 1000), What: "is wrong"})
	}
	return all
}

func TestTheAnswerOfCheckIsReadWhateverItsLength(t *testing.T) {
	for _, row := range []struct {
		name            string
		answer          map[string]any
		ok              bool
		groups          []string
		mistakes, extra int
	}{
		{"thousands of warnings", map[string]any{"ok": true, "warnings": problemsFor(3000), "beat_ms": 750, "groups": []string{"db", "web"}}, true, []string{"db", "web"}, 0, 0},
		{"thousands of mistakes", map[string]any{"ok": false, "warnings": problemsFor(10), "mistakes": problemsFor(3000)}, false, nil, maxLines, 3000 - maxLines},
		{"a single mistake", map[string]any{"ok": false, "mistakes": problemsFor(1), "warnings": []int{}}, false, nil, 1, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			b, err := json.Marshal(row.answer)
			if err != nil {
				t.Fatal(err)
			}
			v, err := readCheckOutput(bytes.NewReader(b))
			if err != nil || v.ok != row.ok || len(v.mistakes) != row.mistakes || v.more != row.extra {
				t.Errorf("%v: ok %t, %d mistakes and %d more", err, v.ok, len(v.mistakes), v.more)
			}
			if diff := cmp.Diff(row.groups, v.groups); diff != "" {
				t.Errorf("groups (-want +got):\n%s", diff)
			}
			if _, err := readCheckOutput(bytes.NewReader(b[:len(b)-1])); err == nil {
				t.Error("an answer that was cut off is believed")
			}
		})
	}
}

// The list goes to the next process in one variable, where Linux takes 128 KiB.
func TestWhatIsSaidOfAFileStaysShort(t *testing.T) {
	s := &Source{file: "/etc/solevip/solevip.yaml", node: "db1"}
	lines := s.mistakes(problemsFor(5000))
	b, err := json.Marshal(execMessage{Refused: lines})
	if err != nil || len(b) > 128<<10-100 {
		t.Errorf("%d bytes, %v", len(b), err)
	}
	want := fmt.Sprintf("and %d more; see all of them with: solevip check -c /etc/solevip/solevip.yaml --node db1", 5000-maxLines)
	if len(lines) != maxLines+1 || lines[maxLines] != want {
		t.Errorf("%d lines, the last: %s", len(lines), lines[len(lines)-1])
	}
	if got := s.mistakes(hint.With(errors.New("a\nb"), "do c")); len(got) != 1 || got[0] != "a; b; do c" {
		t.Errorf("%q", got)
	}
}

package claim_test

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/golden"
)

// TestScenarios plays testdata/*.txt: stories about one machine or one session against a real
// ledger. Lines at the margin are what happens to it (the verbs are in story_test.go), indented
// lines what it says and does about it. Each reason has its code in brackets.
func TestScenarios(t *testing.T) {
	golden.Scenarios(t, "testdata/*.txt", func(t *testing.T, text string) string {
		got, err := play(text)
		if err != nil {
			t.Fatalf("%v; until then:\n%s", err, got)
		}
		for line := range strings.Lines(got) {
			if strings.Contains(line, string(noCode)) {
				t.Errorf("a reason has no code: %s", line)
			}
		}
		return got
	})
}

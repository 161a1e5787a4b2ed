package sim

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/replay"
)

// shownLines is how much of a failed history is printed.
const shownLines = 150

// report says what a history found, how to play it again, and how it ended, without the beats.
func (w *World) report(t *testing.T) string {
	end := slices.DeleteFunc(slices.Clone(w.lines), func(line string) bool { return strings.Contains(line, ": beat ") })
	return fmt.Sprintf("seed %d: %s\nreplay: go test ./test/sim -v -run \"%s\" %s\n%s\n%s",
		w.plan.Seed, w.Found, pattern(t.Name()), strings.Join(replayFlags(w.plan.Seed), " "),
		replay.Keep(w.lines), strings.Join(end[max(0, len(end)-shownLines):], "\n"))
}

func replayFlags(seed uint64) []string {
	return []string{fmt.Sprintf("-sim.from=%d", seed), "-sim.seeds=1", "-sim.trace"}
}

// pattern selects this test and no other.
func pattern(test string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(strings.ReplaceAll(test, " ", "_")), "/", "$/^") + "$"
}

func tracer() func(string) {
	if !*trace {
		return nil
	}
	return func(line string) { fmt.Println(line) }
}

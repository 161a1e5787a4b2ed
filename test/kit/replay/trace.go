package replay

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

// patchedGo is the release that the patches are kept up to date with: that of go.mod.
const patchedGo = "go1.27"

// Needed ends a test of replaying in a program that can't replay. That is a failure unless the
// program was built in another way on purpose, or by a later Go.
func Needed(t *testing.T) {
	t.Helper()
	switch {
	case Unseeded == nil:
	case errors.Is(Unseeded, ErrOtherProgram), errors.Is(Unseeded, ErrOtherGo) && !strings.HasPrefix(runtime.Version(), patchedGo):
		need.Available(t, Unseeded)
	default:
		t.Fatal(Unseeded)
	}
}

// Keep writes the trace of a failed history to a file that outlasts the test, and says where.
func Keep(trace []string) string {
	f, err := os.CreateTemp("", "solevip-history-*.txt")
	if err == nil {
		_, err = f.WriteString(strings.Join(trace, "\n") + "\n")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Sprintf("the trace was not kept: %v", err)
	}
	where := "the whole trace: " + f.Name()
	if Unseeded != nil {
		where += "\nThe runtime was not seeded, so a replay may order simultaneous events differently." +
			"\nIf the replay passes, keep this trace, and search with -sim.seeds=1000 and without -sim.trace."
	}
	return where
}

// Difference describes where two traces part. It is empty if they are the same.
func Difference(a, b []string) string {
	line := func(trace []string, i int) string {
		if i >= len(trace) {
			return "(the end)"
		}
		return trace[i]
	}
	for i := range max(len(a), len(b)) {
		if line(a, i) != line(b, i) {
			return fmt.Sprintf("line %d is\n%s\nand then\n%s", i+1, line(a, i), line(b, i))
		}
	}
	return ""
}

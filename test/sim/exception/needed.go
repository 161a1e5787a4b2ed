package exception

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/replay"
)

// patience is how many seeds may be tried. Any change of the program can change what a seed plays,
// so the example's own seed is only the first.
const patience = 300

// AllNeeded fails for each exception of a package that its example doesn't need. Each seed is played
// by a new process, so the result doesn't depend on which other tests have run.
func AllNeeded(t *testing.T, pkg string) {
	replay.Needed(t)
	for _, e := range all {
		if test, here := strings.CutPrefix(e.Example.Test, pkg+" "); here {
			t.Run(e.Name, func(t *testing.T) { e.mustBeNeeded(t, test) })
		}
	}
}

func (e *Exception) mustBeNeeded(t *testing.T, test string) {
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(strings.ReplaceAll(test, " ", "_")), "/", "$/^") + "$"
	for seed := e.Example.Seed; seed < e.Example.Seed+patience; seed++ {
		// The program's file is gone, see [replay.Main].
		play := exec.CommandContext(t.Context(), "/proc/self/exe",
			"-test.v", "-test.run", pattern, "-sim.seeds=1", fmt.Sprint("-sim.from=", seed))
		out, err := play.CombinedOutput()
		switch text := string(out); {
		case err != nil:
			t.Fatalf("seed %d: %v\n%s", seed, err, text)
		case strings.Contains(text, e.reportPrefix()):
			t.Logf("needed by seed %d", seed)
			return
		case strings.Contains(text, "no tests to run"):
			t.Fatalf("there is no test %q", test)
		}
	}
	t.Errorf("%s doesn't need it: remove it, or give it another example", test)
}

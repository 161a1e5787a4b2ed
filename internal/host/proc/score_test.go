package proc

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
)

// A program has the memory score of any other service, whatever the daemon has.
func TestProgramsAreOrdinary(t *testing.T) {
	read := func() string {
		t.Helper()
		score, err := os.ReadFile(ownScore)
		if err != nil {
			need.Missing(t, "the score can't be read: %v", err)
		}
		return strings.TrimSpace(string(score))
	}
	before := read()
	if before != "0" {
		need.Missing(t, "this test has the score %s itself", before)
	}
	if err := os.WriteFile(ownScore, []byte("300"), 0); err != nil {
		need.Missing(t, "no score can be given: %v", err)
	}
	t.Cleanup(func() { os.WriteFile(ownScore, []byte(before), 0) })
	for _, keep := range []bool{false, true} {
		r, err := Run(t.Context(), Command{Path: "/bin/cat", Args: []string{"/proc/self/oom_score_adj"}, KeepChildren: keep, Timeout: time.Minute})
		if says := strings.TrimSpace(string(r.Output)); err != nil || says != "0" {
			t.Errorf("a program has the score %q, %v; want 0", says, err)
		}
		if is := read(); is != "300" {
			t.Errorf("afterwards this process has the score %s, want its own, 300", is)
		}
	}
}

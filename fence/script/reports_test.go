package script

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

func TestReportsOfStatus(t *testing.T) {
	for body, want := range map[string]struct {
		code   problem.Code
		locked string
	}{
		"echo solevip: login-refused: 401 >&2; echo bye; exit 1": {code: problem.FenceLoginRefused},
		"echo solevip: login-refused: 401; exit 2":               {code: problem.FenceLoginRefused},
		"echo 401 Unauthorized, login-refused: x; exit 1":        {code: problem.FenceProgramFailed},
		"echo solevip: unknown: x; exit 0":                       {},
		"echo solevip: locked: backup; exit 0":                   {locked: "backup"},
		"echo solevip: locked: backup; exit 2":                   {},
	} {
		if h := fence.Check(t.Context(), planOf(t, device(t, body)), shot)[0]; h.Cause().Code != want.code || h.Locked != want.locked {
			t.Errorf("%s: %+v", body, h)
		}
	}
}

func TestOnlyAFenceTestAsksForAWarning(t *testing.T) {
	p := planOf(t, device(t, `echo "solevip: warning: test=$SOLEVIP_FENCE_TEST"`))
	fence.Check(t.Context(), p, fence.Shot{Test: true})
	h := fence.Check(t.Context(), p, fence.Shot{})[0]
	if got := fence.Warning(t.Context(), p, h); got != "test=1" {
		t.Errorf("the warning is %q", got)
	}
}

func TestAChangedPasswordFileIsTriedAtOnce(t *testing.T) {
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret")
	p := planOf(t, device(t, `echo >>`+dir+`/calls; grep -qs right "$1" || { echo solevip: login-refused: no; exit 1; }`, secret))
	for _, text := range []string{"outdated", "right"} {
		if err := os.WriteFile(secret, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if h := fence.Check(t.Context(), p, shot)[0]; h.Ready() != (text == "right") {
				t.Errorf("with %q: %+v", text, h)
			}
		}
	}
	if calls, _ := os.ReadFile(dir + "/calls"); len(calls) != 1+3 {
		t.Errorf("the script ran %d times", len(calls))
	}
}

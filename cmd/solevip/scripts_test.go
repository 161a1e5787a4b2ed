package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/published"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestCommand runs the command as operators do: each script says what they type and what they see.
func TestCommand(t *testing.T) { runScripts(t, "testdata") }

// TestCommandInTheLab runs the scripts that wait long for daemons, or need more rights or a server.
func TestCommandInTheLab(t *testing.T) {
	tier.Lab(t)
	runScripts(t, "testdata/lab")
}

// TestCommandOverTime runs the scripts that wait for several of the daemon's periodic checks.
func TestCommandOverTime(t *testing.T) {
	tier.Long(t)
	runScripts(t, "testdata/long")
}

// TestCommandAcrossReleases runs the scripts that compile a second release.
func TestCommandAcrossReleases(t *testing.T) {
	tier.Long(t)
	runScripts(t, "testdata/releases")
}

// TestCommandAfterEachRelease runs the scripts that begin with a cluster of a published release.
// The condition [previous] is true of the one that may run beside this release.
func TestCommandAfterEachRelease(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, r := range published.All {
		t.Run(r.Version, func(t *testing.T) {
			r.Need(t)
			program, err := r.Build(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			p := scriptsIn("testdata/published")
			p.Condition = func(string) (bool, error) { return r.Ledger >= arbiter.OldestVersion, nil }
			p.Setup = func(e *testscript.Env) error {
				e.Setenv("PUBLISHED", program)
				e.Setenv("LEDGER", fmt.Sprint(r.Ledger))
				e.Setenv("NEWEST", fmt.Sprint(arbiter.Version))
				return setUpScript(e)
			}
			testscript.Run(t, p)
		})
	}
}

func runScripts(t *testing.T, dir string) {
	t.Parallel()
	testscript.Run(t, scriptsIn(dir))
}

func scriptsIn(dir string) testscript.Params {
	return testscript.Params{
		Dir: dir, Condition: condition, Setup: setUpScript,
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"needs": needs, "isolated": isolated, "next": next,
			"code": wantCode, "in": inside, "on": onHost, "terminal": atTerminal, "narrow": atNarrowTerminal,
			"begin": begin, "halt": halt, "crash": crash,
			"small": small, "fill": fill, "empty": empty,
			"eventually": eventually, "waitout": waitOut, "awaitfile": awaitFile, "waitsocket": waitSocket,
		},
	}
}

type testKey struct{}

func setUpScript(e *testscript.Env) error {
	dir, err := os.MkdirTemp("", "sv") // the control socket's path must be short
	if err != nil {
		return err
	}
	e.Defer(func() { os.RemoveAll(dir) })
	e.Values[daemonsKey{}], e.Values[testKey{}] = newDaemons(), e.T()
	e.Setenv("RUN", dir)
	e.Setenv("USER", "ann")
	e.Setenv("SUDO_USER", "")
	e.Setenv("SOLEVIP_NODE", "")
	packaging, err := filepath.Abs("../../packaging")
	e.Setenv("PACKAGING", packaging)
	return err
}

// condition provides [systemd], which is true if systemd manages this machine.
func condition(cond string) (bool, error) {
	if cond != "systemd" {
		return false, fmt.Errorf("unknown condition %q", cond)
	}
	return app.SystemdRuns(), nil
}

// needs checks the prerequisites of the rest of a script: needs netns|other-users|PROGRAM...
func needs(ts *testscript.TestScript, _ bool, args []string) {
	t := ts.Value(testKey{}).(testing.TB)
	for _, what := range args {
		switch what {
		case "netns":
			need.NetNamespaces(t)
		case "other-users":
			need.OtherUsers(t)
		default:
			need.Programs(t, what)
		}
	}
}

package unit

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
)

// play runs the drop-in's commands for a key, as systemd would, and reports whether all succeeded.
func play(t *testing.T, text, key string, env ...string) bool {
	t.Helper()
	for line := range strings.Lines(text) {
		if command, is := strings.CutPrefix(line, key+"=+"); is {
			c := exec.Command("sh", "-c", strings.ReplaceAll(command, "$$", "$"))
			c.Env = append(os.Environ(), env...)
			if c.Run() != nil {
				return false
			}
		}
	}
	return true
}

// newUnit has a systemctl that prints $SAYS, a systemd-run that saves its arguments, and a solevip that fails.
func newUnit(t *testing.T) (Unit, string) {
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "systemctl"), []byte("#!/bin/sh\necho \"$SAYS\"\n[ -z \"$DOWN\" ]\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(bin, "systemd-run"), []byte("#!/bin/sh\nprintf '%s\\n' \"$@\" >\"$0.args\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	u := Unit{Name: "db.service", Notes: filepath.Join(bin, "notes")}
	return u, u.Text(database.Plan{Program: "false", Group: "orders"}, Parts{Asks: true})
}

func TestTheUnitTellsAStopFromACrash(t *testing.T) {
	u, text := newUnit(t)
	for _, event := range []struct {
		name, key, env string
		ordered, done  bool
	}{
		{"it crashes", "ExecStop", "MAINPID=", false, false},
		{"it has crashed", "ExecStopPost", "SAYS=", false, false},
		{"it is out of memory", "ExecStop", "MAINPID=7,SERVICE_RESULT=oom-kill", false, false},
		{"systemd has given it up", "ExecStopPost", "SAYS=", false, false},
		{"it is stopped", "ExecStop", "MAINPID=7,SERVICE_RESULT=success", true, false},
		{"it has stopped", "ExecStopPost", "SAYS=", true, true},
		{"it is started, whatever comes of that", "ExecCondition", "SAYS=", false, false},
		{"its start was interrupted by a stop", "ExecStopPost", "SAYS=9 db.service stop running", true, true},
	} {
		if !play(t, text, event.key, strings.Split(event.env, ",")...) {
			t.Errorf("%s: the unit fails", event.name)
		}
		if got := u.Stopped(); got.Ordered != event.ordered || got.Done != event.done || (u.MayStart() != nil) != event.ordered {
			t.Errorf("%s: %#v", event.name, got)
		}
	}
	if err := u.ForgetStop(); err != nil || u.Stopped().Ordered {
		t.Errorf("the stop is not forgotten: %v", err)
	}
}

func TestOnlyAStopOfAServerThatIsDownIsNotedByTheWatchingUnit(t *testing.T) {
	for name, row := range map[string]struct {
		env   []string
		noted bool
	}{
		"it is down, and is stopped":           {[]string{"DOWN=yes", "SAYS=9 db.service stop waiting"}, true},
		"it is down, and systemd restarts it":  {[]string{"DOWN=yes", "SAYS=9 db.service restart waiting"}, false},
		"it runs, and only the watch is ended": {nil, false},
	} {
		u, text := newUnit(t)
		play(t, text, "ExecStopPost", "SAYS=")
		watch, err := os.ReadFile(filepath.Join(filepath.Dir(u.Notes), "systemd-run.args"))
		if err != nil || !play(t, strings.Replace(string(watch), "ExecStop=", "ExecStop=+", 1), "ExecStop", row.env...) {
			t.Fatalf("%s: %v\n%s", name, err, watch)
		}
		if got := u.Stopped(); got.Done != row.noted {
			t.Errorf("%s: %#v", name, got)
		}
	}
}

func TestOnlyAtBootIsAStartWithoutARoleSkipped(t *testing.T) {
	_, text := newUnit(t)
	if play(t, text, "ExecCondition", "SAYS=starting") || !play(t, text, "ExecCondition", "SAYS=running") {
		t.Error("the condition is wrong:\n" + text)
	}
}

func TestADropInOfAnOlderReleaseIsReported(t *testing.T) {
	u, text := newUnit(t)
	path := filepath.Join(t.TempDir(), "solevip.conf")
	if got := u.Missing(path); len(got) != 1 || !got[0].Warns {
		t.Errorf("without a drop-in: %v", got)
	}
	for content, problems := range map[string]int{text: 0, "[Service]\nExecStartPre=+/usr/sbin/solevip db role orders\n": 1} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := append(u.Missing(path), u.Outdated(path)...); len(got) != problems {
			t.Errorf("%v for:\n%s", got, content)
		}
	}
}

func TestSolevipsOwnStopIsNoOperatorsEvenIfItsCallerEnds(t *testing.T) {
	u, text := newUnit(t)
	stop := func() {
		play(t, text, "ExecStop", "MAINPID=7", "SERVICE_RESULT=success")
		play(t, text, "ExecStopPost", "SAYS=")
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if err := u.Stop(ended); err == nil {
		t.Error("the stop is waited for")
	}
	if stop(); u.Stopped().Ordered {
		t.Error("the server stays stopped")
	}
	play(t, text, "ExecCondition")
	if stop(); !u.Stopped().Ordered {
		t.Error("a later stop isn't respected")
	}
}

package remote

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
)

// The stand-ins run the remote command on this machine, for a user who needs a password for sudo.
// test/systemd has the real programs.
var standIns = map[string]string{
	"ssh": `while [ "$1" != -- ]; do shift; done
		[ "$2" = db1 ] || { echo "Could not resolve hostname $2" >&2; exit 255; }
		printf 'a greeting without a line end'; exec 3<&0; sh -c "$3" <&3 & wait`,
	"id": "echo 1000",
	"sudo": `[ "$1" != -n ] && IFS= read -r password && [ "$password" = "it's a \$ecret" ] ||
		{ echo Sorry >&2; exit 1; }
		echo "unable to resolve host" >&2; shift 4; exec "$@"`,
}

func newLogin(t *testing.T) Login {
	need.Programs(t, "flock", "base64")
	dir := t.TempDir()
	for name, script := range standIns {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return Login{
		Host: "db1", Scratch: dir + "/scratch dir", Lock: dir + "/lock", Patience: time.Minute,
		AskPassword: func() (string, error) { return "it's a $ecret", nil },
	}
}

func open(t *testing.T, l Login) *Shell {
	t.Helper()
	s, err := Open(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func TestAnyBytesPassInBothDirections(t *testing.T) {
	s := open(t, newLogin(t))
	random := make([]byte, 1<<20)
	if _, err := rand.NewChaCha8([32]byte{}).Read(random); err != nil {
		t.Fatal(err)
	}
	for _, input := range [][]byte{nil, []byte("\n" + marker + " 0 0 0\nexit\n"), random} {
		if out, err := s.Run(t.Context(), "cat", input); err != nil || !bytes.Equal(out, input) {
			t.Errorf("%d bytes came back as %d: %v", len(input), len(out), err)
		}
	}
	out, err := s.Run(t.Context(), "echo half; echo why >&2; (exit 7); echo whole", random)
	if want := (Failure{"db1", 7, "why"}); string(out) != "half\n" || err != want {
		t.Errorf("got %q and %v, want %v", out, err, want)
	}
}

func TestFailedLoginsSayWhy(t *testing.T) {
	l := newLogin(t)
	l.AskPassword = func() (string, error) { return "wrong", nil }
	_, err := Open(t.Context(), l)
	if err == nil || errors.Is(err, ErrDisconnected) || !strings.Contains(err.Error(), "Sorry") {
		t.Errorf("a wrong password gives %v", err)
	}
	l.Host = "db9"
	if _, err := Open(t.Context(), l); !errors.Is(err, ErrDisconnected) || !strings.Contains(err.Error(), "resolve") {
		t.Errorf("an unknown host gives %v", err)
	}
}

func TestAScriptAndItsUndoOutliveTheConnection(t *testing.T) {
	l := newLogin(t)
	t.Setenv("log", filepath.Join(t.TempDir(), "log"))
	ctx, interrupt := context.WithCancel(t.Context())
	first := open(t, l)
	const prepare = `echo 'echo undone >>"$log"' >"$scratch/undo"; mkfifo "$log.begun" "$log.cut"`
	if _, err := first.Run(ctx, prepare, nil); err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _ = os.ReadFile(os.Getenv("log") + ".begun") // waits for the script
		interrupt()
	}()
	const slow = `: >"$log.begun"; cat "$log.cut"; echo done >>"$log"`
	if _, err := first.Run(ctx, slow, nil); !errors.Is(err, context.Canceled) {
		t.Fatalf("an interruption gives %v", err)
	}
	if err := os.WriteFile(os.Getenv("log")+".cut", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := open(t, l).Run(t.Context(), `cat "$log"; ls "$scratch"`, nil)
	if string(out) != "done\nundone\n" || err != nil {
		t.Errorf("the next connection finds %q: %v", out, err)
	}
}

// The lock shows when the first connection has ended, however long a busy machine takes for that.
func TestAMachineEndsASilentConnection(t *testing.T) {
	l := newLogin(t)
	t.Setenv("log", filepath.Join(t.TempDir(), "log"))
	l.Patience = time.Second
	var silent *Shell
	for err := ErrDisconnected; errors.Is(err, ErrDisconnected); { // a stall may end it before the script
		if silent, err = Open(t.Context(), l); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(silent.Close)
		_, err = silent.Run(t.Context(), `echo 'echo undone >"$log"' >"$scratch/undo"`, nil)
	}
	silent.writing.Lock()
	defer silent.writing.Unlock()
	l.Patience = time.Minute
	if out, err := open(t, l).Run(t.Context(), `cat "$log"`, nil); string(out) != "undone\n" {
		t.Errorf("the next connection finds %q: %v", out, err)
	}
}

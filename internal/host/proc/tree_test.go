package proc

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAProcessIsReadWhateverItsName(t *testing.T) {
	const name = "a) Z (b\nSigPnd:"
	shell := filepath.Join(t.TempDir(), name)
	if err := os.Symlink("/bin/sh", shell); err != nil {
		t.Fatal(err)
	}
	cmd := &exec.Cmd{Path: shell, Args: []string{"sh", "-c", "kill -STOP $$"}}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	pid := cmd.Process.Pid
	if _, err := unix.Wait4(pid, nil, unix.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	if p, err := readProcess(pid); err != nil || p.name != name || p.parent != os.Getpid() || p.ended || p.isDying() {
		t.Errorf("got %+v, %v", p, err)
	}
	if err := unix.Tgkill(pid, pid, unix.SIGUSR1); err != nil { // a stopped process takes no such signal
		t.Fatal(err)
	}
	if sent, other := IsPending(pid, unix.SIGUSR1), IsPending(pid, unix.SIGUSR2); !sent || other {
		t.Errorf("pending: the signal that was sent: %v, another one: %v", sent, other)
	}
}

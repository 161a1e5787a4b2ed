package proc

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/deaddisk"
)

// underTimeout is a script's line that runs a command under timeout(1), in a subgroup. The command
// begins when the subgroup is noted. It gets the script's first argument, and the script's number.
func underTimeout(t *testing.T, notes, command string) string {
	return "timeout 1000 " + program(t, "until [ -s "+notes+"/$PPID ]; do sleep 0.01; done; "+command) + ` "$1" $$`
}

func TestAProgramHasNotEndedWhileACommandUnderTimeoutHangs(t *testing.T) {
	for name, end := range map[string]string{
		"timeout kills its own group, as with -k": "kill -9 0",
		"somebody else kills the script":          "kill -9 $2; wait",
	} {
		t.Run(name, func(t *testing.T) {
			disk, thaw := deaddisk.New(t)
			pids := filepath.Join(t.TempDir(), "pids")
			noteDir = t.TempDir()
			defer func() { noteDir = "" }()
			path := program(t, underTimeout(t, noteDir, deaddisk.Mkdir(disk)+`; echo $! >"$1"; `+end)+"; exit 1")
			ran := make(chan error, 1)
			go func() {
				_, err := Run(For(t.Context(), name), Command{Path: path, Args: []string{pids}, Env: Env(), KeepChildren: true})
				ran <- err
			}()
			pid := awaitPids(t, pids, 1)[0]
			if _, hangs := errors.AsType[*Hanging](<-ran); !hangs {
				t.Error("it counts as ended")
			}
			endsAfterThaw(t, name, pid, disk, thaw)
			if left, _ := os.ReadDir(noteDir); len(left) > 0 {
				t.Errorf("notes are left: %v", left)
			}
		})
	}
}

func TestTheNextDaemonEndsACommandUnderTimeout(t *testing.T) {
	notes, pids := filepath.Join(t.TempDir(), "programs"), filepath.Join(t.TempDir(), "pids")
	daemon := exec.Command(os.Args[0])
	daemon.Env = append(os.Environ(), "SOLEVIP_TEST_DAEMON="+notes, "SOLEVIP_TEST_PIDS="+pids,
		"SOLEVIP_TEST_PROGRAM="+program(t, underTimeout(t, notes, `echo $$ $2 >"$1"; exec sleep 1000`)+"; true"))
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	defer daemon.Process.Kill()
	all := awaitPids(t, pids, 2)
	command, script := all[0], all[1]
	daemon.Process.Kill()
	daemon.Wait()
	gone(t, script)
	if err := syscall.Kill(command, 0); err != nil {
		t.Fatalf("the command ended with the daemon, so this tests nothing: %v", err)
	}
	defer func() { noteDir = "" }()
	if _, err := EndLeftovers(notes); err != nil {
		t.Fatal(err)
	}
	gone(t, command)
}

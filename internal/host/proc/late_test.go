package proc

import (
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// A daemon that was paused finds the time up and the program ended, and may see either first.
func TestALateTimeLimitSparesWhatAProgramLeftRunning(t *testing.T) {
	pids := filepath.Join(t.TempDir(), "pids")
	cmd := exec.Command(program(t, `sleep 1000 & echo $! >"$1"`), pids)
	if err := ownGroup(cmd, Command{}); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer killGroup(cmd.Process.Pid)
	r := &run{group: cmd.Process.Pid}
	signalled, err := awaitExit(r.group)
	if err != nil {
		t.Fatal(err)
	}
	r.kill()
	r.leaderEnded(true, signalled)
	if err := syscall.Kill(awaitPids(t, pids, 1)[0], 0); err != nil || len(r.victims) > 0 {
		t.Errorf("the service that the program started: %v; killed: %v", err, r.victims)
	}
}

package lab

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// lingering ends its first thread, and prints a line. Its last thread ends with its input.
const lingering = `
import ctypes, os, threading, time
def last_thread():
    while ") Z " not in open("/proc/self/stat").read(): time.sleep(0.01)
    print(flush=True)
    os.read(0, 1)
    os._exit(0)
threading.Thread(target=last_thread).start()
ctypes.CDLL(None).pthread_exit(None)
`

func TestARestartWaitsForTheLastThread(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "python3")
	l, _ := keepalivedLab(t)
	former := exec.CommandContext(t.Context(), "python3", "-c", lingering)
	in, _ := former.StdinPipe()
	out, _ := former.StdoutPipe()
	if err := errors.Join(l.Kill("db2"), former.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { former.Wait() })
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(l.path("db2", "pid"), []byte(strconv.Itoa(former.Process.Pid)), 0o600); err != nil {
		t.Fatal(err)
	}

	started := make(chan error, 1)
	go func() { started <- l.Start("db2") }()
	select {
	case err := <-started:
		t.Fatalf("Start returned %v while a thread of the previous daemon ran", err)
	case <-time.After(500 * time.Millisecond):
	}
	if err := errors.Join(in.Close(), <-started); err != nil {
		t.Error(err)
	}
	if exiting("/proc/self") {
		t.Error("a live process counts as exiting")
	}
}

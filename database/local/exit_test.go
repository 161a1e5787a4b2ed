package local

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// slowToEnd ends one thread at its first line of input. At the second line, its first thread and one
// more end. The last one stays, like a thread that frees much memory.
const slowToEnd = `
import ctypes, os, threading, time
def after_first_thread():
    while ") Z " not in open("/proc/%d/stat" % os.getpid()).read(): time.sleep(0.01)
line = threading.Event()
for work in line.wait, after_first_thread, threading.Event().wait: threading.Thread(target=work).start()
print(flush=True)
input()
line.set()
input()
ctypes.CDLL(None).pthread_exit(None)
`

func TestAwaitExitingReturnsBeforeTheLastThread(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "python3")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	child := exec.CommandContext(t.Context(), "python3", "-c", slowToEnd)
	in, _ := child.StdinPipe()
	out, _ := child.StdoutPipe()
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { child.Wait() })
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	fd, err := unix.PidfdOpen(child.Process.Pid, unix.PIDFD_THREAD)
	if err != nil {
		tier.Skip(t, tier.Inapplicable, "this kernel can't watch a thread")
	}
	unix.Close(fd)
	p, ended := ProcessOf(child.Process.Pid), make(chan error, 1)
	go func() { ended <- p.AwaitExiting(ctx) }()
	for _, when := range []string{"while all threads run", "after one thread has ended"} {
		select {
		case err := <-ended:
			t.Fatalf("the wait ended %s: %v", when, err)
		case <-time.After(4 * followTime):
			fmt.Fprintln(in)
		}
	}
	if err := <-ended; err != nil || !p.Exiting() {
		t.Errorf("after the first thread has ended: %v; it is exiting: %v", err, p.Exiting())
	}
}

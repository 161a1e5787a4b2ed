package host

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
)

// kilobytes reads a line of a status file in /proc.
func kilobytes(t *testing.T, status []byte, name string) (n int) {
	t.Helper()
	_, after, found := bytes.Cut(status, []byte("\n"+name+":"))
	if _, err := fmt.Sscan(string(after), &n); !found || err != nil {
		t.Fatalf("%s: %v in\n%s", name, err, status)
	}
	return n
}

func TestLockedMemoryIsGivenBackAndNotInherited(t *testing.T) {
	need.Available(t, LockMemory())
	defer unix.Munlockall()
	now := func() []byte {
		status, err := os.ReadFile("/proc/self/status")
		if err != nil {
			t.Fatal(err)
		}
		return status
	}
	const much = 64 << 10 // kilobytes
	used := bytes.Repeat([]byte{1}, much<<10)
	full := now()
	if locked := kilobytes(t, full, "VmLck"); locked < much {
		t.Errorf("%d kB are locked", locked)
	}
	used[0]++
	debug.FreeOSMemory()
	if before, after := kilobytes(t, full, "VmRSS"), kilobytes(t, now(), "VmRSS"); after > before-much/2 {
		t.Errorf("%d kB are resident, and %d after %d were freed", before, after, much)
	}
	child, err := exec.Command("cat", "/proc/self/status").Output()
	if err != nil {
		t.Fatal(err)
	}
	if locked := kilobytes(t, child, "VmLck"); locked > 0 {
		t.Errorf("%d kB of a program are locked", locked)
	}
}

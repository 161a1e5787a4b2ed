package pgsql

import (
	"errors"
	"os"
	"os/exec"
	"runtime/debug"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
)

// A member locks its memory. A thread that acts as another user has no right to, and the process
// dies if its heap grows on that thread.
func TestDialingAsAnotherUserSurvivesLockedMemory(t *testing.T) {
	const inChild = "SOLEVIP_TEST_LOCKED"
	need.OtherUsers(t)
	if os.Getenv(inChild) == "" {
		child := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
		child.Env = append(os.Environ(), inChild+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %.300s", err, out)
		}
		return
	}
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT); err != nil {
		need.Missing(t, "this process may not lock its memory (CAP_IPC_LOCK): %v", err)
	}
	debug.SetGCPercent(-1) // so that the heap grows
	path := t.TempDir() + "/none"
	for range 10000 {
		if _, err := dialAs(t.Context(), 65534, path); err == nil {
			t.Fatal("connected to nothing")
		}
	}
}

// Only its socket shows a server that runs in a container.
func TestAServerWithAFullQueueListens(t *testing.T) {
	socket := t.TempDir() + "/s"
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	if err := errors.Join(syscall.Bind(fd, &syscall.SockaddrUnix{Name: socket}), syscall.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	for range 3 { // the first connection fills the queue
		if !Listens(socket) {
			t.Fatal("nobody seems to listen")
		}
	}
}

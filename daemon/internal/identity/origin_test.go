package identity

import (
	"errors"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
)

// A container keeps its state directory when it is made anew, and gets another network namespace.
func TestAStateDirectoryInAnotherNamespace(t *testing.T) {
	h := Home{State: t.TempDir()}
	was, err := h.Identity("db1", "boot-1")
	if err != nil {
		t.Fatal(err)
	}
	failed := make(chan error)
	go func() {
		runtime.LockOSThread() // for good: the thread ends with the goroutine
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			failed <- err
			return
		}
		is, err := h.Identity("db1", "boot-1")
		if err == nil && (is.Incarnation == was.Incarnation || is.Space() == was.Space()) {
			t.Errorf("%v is %v in another network namespace", was, is)
		}
		failed <- err
	}()
	switch err := <-failed; {
	case errors.Is(err, unix.EPERM):
		need.Missing(t, "needs the right to create network namespaces: %v", err)
	case err != nil:
		t.Fatal(err)
	}
	if again, err := h.Identity("db1", "boot-1"); err != nil || again == was {
		t.Errorf("%v was given up, and is back: %v", was, err)
	}
}

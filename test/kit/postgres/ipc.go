package postgres

import (
	"os"
	"runtime"
	"syscall"
)

const isolated = "SOLEVIP_OWN_IPC"

// Isolate starts this program anew in an IPC namespace of its own. The shared memory that killed
// servers leave behind then ends with it. Without the right to that, the program goes on as it is.
func Isolate() {
	self, err := os.Executable()
	if err != nil || os.Getenv(isolated) != "" {
		return
	}
	runtime.LockOSThread() // the namespace is this thread's, and the only one that an exec keeps
	defer runtime.UnlockOSThread()
	if syscall.Unshare(syscall.CLONE_NEWIPC) == nil {
		panic(syscall.Exec(self, os.Args, append(os.Environ(), isolated+"=1")))
	}
}

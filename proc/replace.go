package proc

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
)

// scoring is held while this process has the memory score of an ordinary one, for a program that
// begins. The next process would keep it.
var scoring sync.Mutex

// Self is the path of this process's program, as it was called: after an upgrade there is the new one.
func Self() (string, error) {
	path, err := exec.LookPath(os.Args[0])
	if err != nil {
		return os.Executable()
	}
	return filepath.Abs(path)
}

// Replace begins this process's program anew in its place: as it is on the disk now, with the same number and arguments. It is asked for
// the environment last: a signal to end that wasn't noticed by then finds the next process. Replace returns only when it fails.
func Replace(environment func() []string) error {
	runtime.LockOSThread()
	scoring.Lock()
	defer scoring.Unlock()
	signal.Ignore(syscall.SIGHUP) // until the next process listens: it reads its files anew anyway
	path, err := Self()
	if err == nil {
		err = closeFiles()
	}
	if err == nil {
		err = holdSignals()
	}
	if err == nil {
		err = syscall.Exec(path, os.Args, environment())
	}
	return fmt.Errorf("re-execute %s: %w", os.Args[0], err)
}

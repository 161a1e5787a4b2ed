package proc

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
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

// closeFiles has the kernel close every file but the standard ones when this process is replaced: Go marks its own, and a socket that
// a library forgot would go on owning what it owned. Standard error may be one that doesn't wait for its reader, which the next program
// doesn't expect.
func closeFiles() error {
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return err
	}
	for _, f := range open {
		if fd, err := strconv.Atoi(f.Name()); err == nil && fd > 2 {
			unix.CloseOnExec(fd)
		}
	}
	_ = unix.SetNonblock(unix.Stderr, false) // where that fails the next one's log has gaps at worst
	return nil
}

// holdSignals has signals to end wait while the kernel loads the new program. Its Go runtime lets them through to every thread, and kills for
// them until package signals listens, a moment later.
func holdSignals() error {
	var held unix.Sigset_t
	held.Val[0] = 1<<(unix.SIGINT-1) | 1<<(unix.SIGTERM-1)
	return unix.PthreadSigmask(unix.SIG_BLOCK, &held, nil)
}

// reapInherited waits for the children that this process had before it was replaced. Nobody else would, and each stayed as a zombie.
func reapInherited() {
	for _, p := range processes() {
		if p.parent == os.Getpid() {
			go func() { _, _ = unix.Wait4(p.pid, nil, 0, nil) }() // ends with the child: a service's output may be read for as long as it runs
		}
	}
}

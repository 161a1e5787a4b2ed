package drainer

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// LocalLock returns a function that tries to become the only run on this node. The lock lasts until
// the process ends, and the command does not inherit it; see flock(2).
func LocalLock(runDir string) func() (bool, error) {
	path, fd := filepath.Join(runDir, "drain.lock"), -1
	return func() (_ bool, err error) {
		const flags = syscall.O_RDONLY | syscall.O_CREAT | syscall.O_NOFOLLOW | syscall.O_NONBLOCK | syscall.O_CLOEXEC
		if fd < 0 {
			fd, err = syscall.Open(path, flags, 0o600)
		}
		if err == nil {
			err = syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB)
		}
		if err == nil || errors.Is(err, syscall.EWOULDBLOCK) {
			return err == nil, nil
		}
		return false, &os.PathError{Op: "lock", Path: path, Err: err}
	}
}

package durable

import (
	"errors"
	"os"
	"syscall"
)

// asItIs opens no link's target, and waits for no reader of a pipe.
const asItIs = syscall.O_NOFOLLOW | syscall.O_NONBLOCK

// lock waits until no other open file has the lock; closing the file gives it up, see flock(2). On a file
// system without locks the write goes on without one.
func lock(f *os.File) {
	for errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX), syscall.EINTR) {
	}
}

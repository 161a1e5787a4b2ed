package proc

import (
	"cmp"
	"os"

	"golang.org/x/sys/unix"
)

// unreadBytes is how much a pipe holds.
func unreadBytes(pipe *os.File) (n int, err error) {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return 0, err
	}
	closed := raw.Control(func(fd uintptr) {
		var held uint32
		held, err = unix.IoctlGetUint32(int(fd), unix.TIOCINQ) // FIONREAD in pipe(7)
		n = int(held)
	})
	return n, cmp.Or(closed, err)
}

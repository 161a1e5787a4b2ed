package proc

import (
	"os"

	"golang.org/x/sys/unix"
)

const stderrFD = 2

// Stderr makes this process's standard error fit for a daemon, and returns where its log goes: writes there wait for a reader, in a goroutine.
// Nothing else that writes to standard error waits: a panic that nobody reads would keep the process from ending, and so from being
// started again within its lease.
func Stderr() *os.File {
	if !hurry() {
		return os.Stderr
	}
	own, err := unix.FcntlInt(stderrFD, unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return os.Stderr
	}
	return os.NewFile(uintptr(own), os.Stderr.Name())
}

// hurry has writes to a pipe, terminal or socket fail that would have to wait, and reports whether it could. Where others may have the same
// pipe, it is opened anew: for them nothing changes.
func hurry() bool {
	var is unix.Stat_t
	if unix.Fstat(stderrFD, &is) != nil {
		return false
	}
	switch is.Mode & unix.S_IFMT {
	case unix.S_IFSOCK: // can't be opened; a service manager makes one for each service
		return unix.SetNonblock(stderrFD, true) == nil
	case unix.S_IFIFO, unix.S_IFCHR:
		anew, err := unix.Open("/proc/self/fd/2", unix.O_WRONLY|unix.O_NONBLOCK|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
		if err != nil {
			return false
		}
		defer unix.Close(anew)
		return unix.Dup3(anew, stderrFD, 0) == nil
	}
	return false
}

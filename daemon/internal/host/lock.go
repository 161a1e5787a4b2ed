package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// lockTimeout is how long to wait for a former process. A killed process holds its locks until the
// kernel has torn it down.
const lockTimeout = 2 * time.Second

// LockDir creates a directory if necessary, and locks it until unlock is called or the process
// ends. See flock(2).
func LockDir(dir string) (unlock func() error, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "lock")
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	for began := time.Now(); errors.Is(err, unix.EWOULDBLOCK) && time.Since(began) < lockTimeout; {
		time.Sleep(lockTimeout / 200)
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	switch {
	case errors.Is(err, unix.EWOULDBLOCK):
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, ErrInUse), f.Close())
	case err != nil:
		return nil, errors.Join(fmt.Errorf("lock of %s: %w", path, err), f.Close())
	}
	return f.Close, nil
}

// LockName locks a name in this network namespace until release is called or the process ends. The
// lock is an abstract socket, see unix(7). A directory's lock can't do this job, because it is lost
// with the directory.
func LockName(name string) (release func() error, err error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	address := &unix.SockaddrUnix{Name: "@" + name}
	err = unix.Bind(fd, address)
	for began := time.Now(); errors.Is(err, unix.EADDRINUSE) && time.Since(began) < lockTimeout; {
		time.Sleep(lockTimeout / 200)
		err = unix.Bind(fd, address)
	}
	if errors.Is(err, unix.EADDRINUSE) {
		err = ErrInUse
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("socket @%s: %w", name, err), unix.Close(fd))
	}
	return func() error { return unix.Close(fd) }, nil
}

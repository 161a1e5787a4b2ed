package pgsql

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// dialAs connects to a unix socket as a system user, because the server asks the kernel for that.
func dialAs(ctx context.Context, uid int, path string) (net.Conn, error) {
	if uid == os.Geteuid() {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), path)
	defer file.Close()
	to := unix.RawSockaddrUnix{Family: unix.AF_UNIX}
	if len(path) >= len(to.Path) {
		return nil, fmt.Errorf("connect to %s: %w", path, unix.ENAMETOOLONG)
	}
	for i := range len(path) {
		to.Path[i] = int8(path[i])
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends here even if its user stays changed
		switch acting, connecting := connectAs(uintptr(uid), uintptr(os.Geteuid()), uintptr(fd), &to); {
		case acting != 0:
			done <- fmt.Errorf("act as user %d: %w", uid, acting)
		case connecting != 0:
			done <- connecting
		default:
			done <- nil
		}
	}()
	if err := <-done; err != nil {
		return nil, fmt.Errorf("connect to %s: %w", path, err)
	}
	return net.FileConn(file)
}

// connectAs changes this thread's user for one system call. Meanwhile the thread may not lock
// memory, so Go's runtime must not run on it: a failed mmap would end the daemon.
//
//go:nosplit
func connectAs(uid, self, fd uintptr, to *unix.RawSockaddrUnix) (acting, connecting unix.Errno) {
	const unchanged = ^uintptr(0)
	if _, _, acting = unix.RawSyscall(unix.SYS_SETRESUID, unchanged, uid, unchanged); acting != 0 {
		return acting, 0
	}
	_, _, connecting = unix.RawSyscall(unix.SYS_CONNECT, fd, uintptr(unsafe.Pointer(to)), unix.SizeofSockaddrUnix)
	_, _, acting = unix.RawSyscall(unix.SYS_SETRESUID, unchanged, self, unchanged)
	return acting, connecting
}

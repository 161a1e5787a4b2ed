package rawio

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxCall limits the bytes of one system call, because the runtime can't preempt it.
const maxCall = 64 << 10

type conn struct {
	net.Conn
	raw syscall.RawConn
}

// Wrap returns a connection that behaves like c, with the same errors. Anything but a socket
// is returned as it is.
func Wrap(c net.Conn) net.Conn {
	socket, is := c.(syscall.Conn)
	if !is {
		return c
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return c
	}
	return &conn{c, raw}
}

// Broken reports whether a wrapped connection on which no data is expected was closed, or has
// received data. It never waits, and is false for a connection that is not wrapped.
func Broken(c net.Conn) bool {
	wrapped, is := c.(*conn)
	if !is {
		return false
	}
	var errno unix.Errno
	err := wrapped.raw.Control(func(fd uintptr) { _, errno = call(unix.SYS_READ, fd, make([]byte, 1)) })
	return err != nil || errno != unix.EAGAIN
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return c.Conn.Read(b)
	}
	var n int
	var errno unix.Errno
	err := c.raw.Read(func(fd uintptr) bool {
		n, errno = call(unix.SYS_READ, fd, b)
		return errno != unix.EAGAIN
	})
	if err == nil && errno == 0 && n == 0 {
		return 0, io.EOF
	}
	return n, c.errorOf("read", err, errno)
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	var sent int
	var errno unix.Errno
	err := c.raw.Write(func(fd uintptr) bool {
		for errno = 0; errno == 0 && sent < len(b); {
			var n int
			n, errno = call(unix.SYS_WRITE, fd, b[sent:])
			sent += n
		}
		return errno != unix.EAGAIN
	})
	return sent, c.errorOf("write", err, errno)
}

// call reads or writes once. The buffer must not be empty.
func call(trap, fd uintptr, b []byte) (int, unix.Errno) {
	for {
		n, _, errno := unix.RawSyscall(trap, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(min(len(b), maxCall)))
		if errno == 0 {
			return int(n), 0
		}
		if errno != unix.EINTR {
			return 0, errno
		}
	}
}

// errorOf is the error of package net for a wait that failed, or else for the system call.
func (c *conn) errorOf(op string, wait error, errno unix.Errno) error {
	if e, is := errors.AsType[*net.OpError](wait); is {
		e.Op = op
	}
	if wait != nil || errno == 0 {
		return wait
	}
	return &net.OpError{Op: op, Net: c.LocalAddr().Network(), Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
}

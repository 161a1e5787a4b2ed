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

// Wrap returns a connection that behaves like c, with the same errors. Anything but a TCP connection
// is returned as it is.
func Wrap(c net.Conn) net.Conn {
	tcp, is := c.(*net.TCPConn)
	if !is {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	return &conn{c, raw}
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
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
}

package transport

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// userTimeout limits the wait for unacknowledged data and for keep-alive probes (RFC 5482).
func (t TCP) userTimeout(_, _ string, c syscall.RawConn) error {
	var opt error
	err := c.Control(func(fd uintptr) {
		opt = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(t.DeadPeer.Milliseconds()))
	})
	if err != nil {
		return err
	}
	return opt
}

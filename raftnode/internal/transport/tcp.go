package transport

import (
	"context"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// TCP is the real network.
type TCP struct {
	DeadPeer time.Duration // the kernel drops a connection whose peer is silent for this long
}

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: 500 * time.Millisecond, Count: 3}

// Dial connects to an address.
func (t TCP) Dial(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive, Control: t.userTimeout}
	return d.DialContext(ctx, "tcp", address)
}

// Listen listens at an address. The accepted connections inherit the time-out.
func (t TCP) Listen(ctx context.Context, address string) (net.Listener, error) {
	l := net.ListenConfig{KeepAliveConfig: keepAlive, Control: t.userTimeout}
	return l.Listen(ctx, "tcp", address)
}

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

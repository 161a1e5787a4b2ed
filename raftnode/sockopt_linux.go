package raftnode

import (
	"context"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: 500 * time.Millisecond, Count: 3}

// userTimeout (RFC 5482) limits the wait for unacknowledged data and for keep-alive probes alike.
func (t tcp) userTimeout(_, _ string, c syscall.RawConn) error {
	var opt error
	err := c.Control(func(fd uintptr) {
		opt = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(t.deadPeer.Milliseconds()))
	})
	if err != nil {
		return err
	}
	return opt
}

func (t tcp) dial(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive, Control: t.userTimeout}
	return d.DialContext(ctx, "tcp", address)
}

// listen's option is inherited by the connections that it accepts.
func (t tcp) listen(ctx context.Context, address string) (net.Listener, error) {
	l := net.ListenConfig{KeepAliveConfig: keepAlive, Control: t.userTimeout}
	return l.Listen(ctx, "tcp", address)
}

//go:build !linux

package raftnode

import (
	"context"
	"net"
	"time"
)

// Only Linux has TCP_USER_TIMEOUT; elsewhere the package builds, and keep-alive has to do.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: 500 * time.Millisecond, Count: 3}

func (tcp) dial(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive}
	return d.DialContext(ctx, "tcp", address)
}

func (tcp) listen(ctx context.Context, address string) (net.Listener, error) {
	l := net.ListenConfig{KeepAliveConfig: keepAlive}
	return l.Listen(ctx, "tcp", address)
}

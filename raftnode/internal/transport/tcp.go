package transport

import (
	"context"
	"net"
	"time"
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

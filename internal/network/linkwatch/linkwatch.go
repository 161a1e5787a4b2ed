// Package linkwatch subscribes to the kernel's events about links and addresses (rtnetlink(7)). A
// caller either waits for them with [Watcher.Follow], or collects them with [Watcher.Drain].
//
// The kernel drops events when a socket's buffer is full. Both calls report that, and the caller
// must then ask the kernel for the state. The package keeps no state of any link.
package linkwatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Watcher is a socket for events. Only one Follow or Drain may run at a time.
type Watcher struct{ conn *netlink.Conn }

// Dial opens a watcher in the network namespace of the calling thread. It has no subscription yet.
func Dial() (*Watcher, error) {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return nil, fmt.Errorf("event socket for links and addresses: %w", err)
	}
	return &Watcher{conn}, nil
}

// Topics selects the events of a subscription.
type Topics int

// Each of the topics includes the one before it.
const (
	Links Topics = iota
	LinksAndAddresses
)

// Open is [Dial] followed by [Watcher.Subscribe].
func Open(topics Topics) (*Watcher, error) {
	w, err := Dial()
	if err != nil {
		return nil, err
	}
	if err := w.Subscribe(topics); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

// Subscribe makes the kernel send every later event. It may be called again.
func (w *Watcher) Subscribe(topics Topics) error {
	err := w.conn.JoinGroup(unix.RTNLGRP_LINK)
	if topics == Links {
		return err
	}
	return errors.Join(err, w.conn.JoinGroup(unix.RTNLGRP_IPV4_IFADDR), w.conn.JoinGroup(unix.RTNLGRP_IPV6_IFADDR))
}

// SetBuffer asks for room for so many bytes of unread events. The kernel may grant less.
func (w *Watcher) SetBuffer(bytes int) error { return w.conn.SetReadBuffer(bytes) }

// Close closes the socket, which ends a Follow.
func (w *Watcher) Close() error { return w.conn.Close() }

// Follow calls changed after matching events, and when events were lost. It returns when ctx ends,
// or after a last call when the watcher is closed. The subscription outlives it.
func (w *Watcher) Follow(ctx context.Context, matches func(netlink.Message) bool, changed func()) {
	Follow(ctx, w.conn, matches, changed)
}

// Follow is [Watcher.Follow] for a netlink socket of any family.
func Follow(ctx context.Context, conn *netlink.Conn, matches func(netlink.Message) bool, changed func()) {
	// An earlier call has left the deadline in the past. These calls fail only on a closed socket.
	_ = conn.SetReadDeadline(time.Time{})
	woken := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = conn.SetReadDeadline(time.Unix(1, 0))
		close(woken)
	})
	defer func() {
		if !stop() {
			<-woken // so that the deadline can't end a later call
		}
	}()
	for {
		events, err := conn.Receive()
		if ctx.Err() != nil {
			return
		}
		if err != nil || slices.ContainsFunc(events, matches) {
			changed()
		}
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return
		}
	}
}

// Drain passes the events that have arrived to apply, and waits for none. It reports whether those
// were all events since the last call. If not, open a new watcher, because the events that are left
// in this one are older than the lost ones.
func (w *Watcher) Drain(apply func(netlink.Message)) (complete bool) {
	const most = 1000 // in a storm that never ends, asking the kernel is quicker
	for range most {
		if err := w.peek(); err != nil {
			return errors.Is(err, unix.EAGAIN)
		}
		// Receive would wait for the rest of an event that is marked as one of several parts.
		_ = w.conn.SetReadDeadline(time.Now().Add(time.Second))
		events, err := w.conn.Receive()
		if err != nil {
			return false
		}
		for _, event := range events {
			apply(event)
		}
	}
	return false
}

// peek returns EAGAIN if no event waits. The library has no read that doesn't block.
func (w *Watcher) peek() error {
	raw, err := w.conn.SyscallConn()
	if err != nil {
		return err
	}
	var result error
	err = raw.Control(func(fd uintptr) { _, _, result = unix.Recvfrom(int(fd), nil, unix.MSG_PEEK|unix.MSG_DONTWAIT) })
	return errors.Join(err, result)
}

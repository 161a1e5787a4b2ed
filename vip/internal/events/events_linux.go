package events

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/address"
)

// Watcher owns the sockets on which the kernel reports changes.
type Watcher struct {
	log    *slog.Logger
	routes *netlink.Conn // for links and addresses
	tables *netlink.Conn // for nftables
	joined atomic.Bool
}

// Filter selects the events that cause a signal. Events about links always do.
type Filter struct {
	// AddressPort and TablePort are the netlink ports of this process's own changes, which are
	// ignored.
	AddressPort, TablePort uint32
	// Tables subscribes to nftables. With a subscriber the kernel encodes an event for each element
	// of each renewal, which is two fifths of a renewal's cost.
	Tables bool
	// Address decides about the remaining address events. It runs on the watcher's goroutine.
	Address func(f address.Found, deleted bool) bool
}

// matches reports whether an event about a link or an address causes a signal.
func (f Filter) matches(m netlink.Message) bool {
	if m.Header.Type != unix.RTM_NEWADDR && m.Header.Type != unix.RTM_DELADDR {
		return true
	}
	if m.Header.PID == f.AddressPort || len(m.Data) < unix.SizeofIfAddrmsg {
		return false
	}
	found, _ := address.Parse(m.Data)
	return f.Address(found, m.Header.Type == unix.RTM_DELADDR)
}

const (
	eventBuffer   = 4 << 20 // bytes
	nftablesGroup = 7       // NFNLGRP_NFTABLES
)

// Dial opens the sockets in the network namespace of the calling thread.
func Dial(log *slog.Logger) (*Watcher, error) {
	routes, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return nil, fmt.Errorf("event socket for addresses: %w", err)
	}
	tables, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		routes.Close()
		return nil, fmt.Errorf("event socket for nftables: %w", err)
	}
	// A smaller buffer than asked for only means more overruns, which are handled.
	_, _ = routes.SetReadBuffer(eventBuffer), tables.SetReadBuffer(eventBuffer)
	return &Watcher{log: log, routes: routes, tables: tables}, nil
}

// Close closes the sockets, which ends a Watch.
func (w *Watcher) Close() error { return errors.Join(w.routes.Close(), w.tables.Close()) }

// Subscribed reports whether the last Watch got all its subscriptions.
func (w *Watcher) Subscribed() bool { return w.joined.Load() }

// Watch signals at the start, after matching events, and when events were lost. At most one signal
// is pending. The channel is closed when ctx ends or the watcher is closed. Only one Watch may run
// at a time.
func (w *Watcher) Watch(ctx context.Context, f Filter) <-chan struct{} {
	changed := make(chan struct{}, 1)
	signal := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	routes, tables := w.routes, w.tables
	_ = w.ignore(f.AddressPort) // if this fails, f.matches drops the same events
	// An earlier Watch has left the deadlines in the past.
	err := errors.Join(
		routes.SetReadDeadline(time.Time{}), tables.SetReadDeadline(time.Time{}),
		routes.JoinGroup(unix.RTNLGRP_LINK), routes.JoinGroup(unix.RTNLGRP_IPV4_IFADDR), routes.JoinGroup(unix.RTNLGRP_IPV6_IFADDR))
	if f.Tables {
		err = errors.Join(err, tables.JoinGroup(nftablesGroup))
	}
	if w.joined.Store(err == nil); err != nil {
		w.log.Error("can't subscribe to address and firewall changes; polling for them instead", "err", err)
	}
	signal() // changes before the subscription were not seen

	var readers sync.WaitGroup
	readers.Go(func() { follow(ctx, routes, f.matches, signal) })
	readers.Go(func() {
		follow(ctx, tables, func(m netlink.Message) bool { return m.Header.PID != f.TablePort }, signal)
	})
	stop := context.AfterFunc(ctx, func() {
		routes.SetReadDeadline(time.Unix(1, 0)) // wakes the readers
		tables.SetReadDeadline(time.Unix(1, 0))
	})
	go func() {
		readers.Wait()
		stop()
		close(changed)
	}()
	return changed
}

// follow signals the matching events of one socket. An overrun (ENOBUFS) has lost events, so it
// causes a signal too; the subscription continues.
func follow(ctx context.Context, conn *netlink.Conn, matches func(netlink.Message) bool, signal func()) {
	for {
		messages, err := conn.Receive()
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, unix.ENOBUFS):
			signal()
		case err != nil:
			signal()
			return // the socket is closed
		}
		if slices.ContainsFunc(messages, matches) {
			signal()
		}
	}
}

// ignore makes the kernel drop the address events that a port caused. They would wake the daemon
// once for each address.
func (w *Watcher) ignore(port uint32) error {
	const portAt = 12 // in struct nlmsghdr; a filter reads it as big-endian
	own := binary.BigEndian.Uint32(binary.NativeEndian.AppendUint32(nil, port))
	filter, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 4, Size: 2}, // the type
		bpf.JumpIf{Val: asLoaded(unix.RTM_NEWADDR), SkipTrue: 1},
		bpf.JumpIf{Val: asLoaded(unix.RTM_DELADDR), SkipFalse: 3},
		bpf.LoadAbsolute{Off: portAt, Size: 4},
		bpf.JumpIf{Val: own, SkipFalse: 1},
		bpf.RetConstant{Val: 0},
		bpf.RetConstant{Val: math.MaxUint32},
	})
	if err != nil {
		return err
	}
	return w.routes.SetBPF(filter)
}

// asLoaded returns a message type as a filter loads it, in big-endian order.
func asLoaded(kind uint16) uint32 {
	return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, kind)))
}

package events

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/network/linkwatch"
)

// Watcher owns the sockets on which the kernel reports changes.
type Watcher struct {
	log    *slog.Logger
	routes *linkwatch.Watcher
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
	Address func(a linkwatch.Address, deleted bool) bool
}

// matches reports whether an event about a link or an address causes a signal.
func (f Filter) matches(m netlink.Message) bool {
	if !linkwatch.IsAboutAddress(m) {
		return true
	}
	if m.Header.PID == f.AddressPort {
		return false
	}
	return f.Address(linkwatch.ParseAddress(m.Data), m.Header.Type == unix.RTM_DELADDR)
}

const (
	eventBuffer   = 4 << 20 // bytes
	nftablesGroup = 7       // NFNLGRP_NFTABLES
)

// Dial opens the sockets in the network namespace of the calling thread.
func Dial(log *slog.Logger) (*Watcher, error) {
	routes, err := linkwatch.Dial()
	if err != nil {
		return nil, err
	}
	tables, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		routes.Close()
		return nil, fmt.Errorf("event socket for nftables: %w", err)
	}
	// A smaller buffer than asked for only means more overruns, which are handled.
	_, _ = routes.SetBuffer(eventBuffer), tables.SetReadBuffer(eventBuffer)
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
	_ = w.routes.IgnoreAddressesFrom(f.AddressPort) // if this fails, f.matches drops the same events
	err := w.routes.Subscribe(linkwatch.LinksAndAddresses)
	if f.Tables {
		err = errors.Join(err, w.tables.JoinGroup(nftablesGroup))
	}
	if w.joined.Store(err == nil); err != nil {
		w.log.Error("can't subscribe to address and firewall changes; polling for them instead", "err", err)
	}
	signal() // changes before the subscription were not seen

	var readers sync.WaitGroup
	readers.Go(func() { w.routes.Follow(ctx, f.matches, signal) })
	readers.Go(func() {
		linkwatch.Follow(ctx, w.tables, func(m netlink.Message) bool { return m.Header.PID != f.TablePort }, signal)
	})
	go func() {
		readers.Wait()
		close(changed)
	}()
	return changed
}

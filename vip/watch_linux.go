package vip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// events are the sockets on which the kernel reports changes of addresses and links, and of nftables.
type events struct {
	routes *netlink.Conn
	tables *netlink.Conn
	joined atomic.Bool
}

const (
	eventBuffer   = 4 << 20 // bytes
	nftablesGroup = 7       // NFNLGRP_NFTABLES
	ifaIndex      = 4       // where the link's number is in struct ifaddrmsg
)

func dialEvents() (*events, error) {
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
	return &events{routes: routes, tables: tables}, nil
}

func (e *events) close() error { return errors.Join(e.routes.Close(), e.tables.Close()) }

// Watch reports, at most one report pending, that something other than this Kernel changed addresses, links or nftables, or
// that reports were lost: it's time to Reconcile. The channel is closed when ctx or the Kernel is done. One Watch at a time.
func (k *Kernel) Watch(ctx context.Context) <-chan struct{} {
	changed := make(chan struct{}, 1)
	signal := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	routes, tables := k.events.routes, k.events.tables
	_ = k.events.ignore(k.links.port) // without the filter, concerns sorts them out
	err := errors.Join(
		routes.SetReadDeadline(time.Time{}), tables.SetReadDeadline(time.Time{}), // an earlier Watch left them in the past
		routes.JoinGroup(unix.RTNLGRP_LINK), routes.JoinGroup(unix.RTNLGRP_IPV4_IFADDR), routes.JoinGroup(unix.RTNLGRP_IPV6_IFADDR))
	if !k.guard.owned {
		// Otherwise nobody else can change them. Where somebody listens, the kernel words each element of each renewal, which is two fifths
		// of what that costs.
		err = errors.Join(err, tables.JoinGroup(nftablesGroup))
	}
	if k.events.joined.Store(err == nil); err != nil {
		k.log.Error("changes of addresses and firewall are not reported; they are still found when looked for", "err", err)
	}
	signal() // what happened before the subscription went unseen

	var readers sync.WaitGroup
	own := k.guard.sock.PID()
	readers.Go(func() { follow(ctx, routes, k.concerns, signal) })
	readers.Go(func() { follow(ctx, tables, func(m netlink.Message) bool { return m.Header.PID != own }, signal) })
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

// WatchesAll reports whether [Kernel.Watch] hears of every change that needs a repair. It doesn't of routes and rules.
func (k *Kernel) WatchesAll() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.events.joined.Load() && !slices.ContainsFunc(k.inOrder, (*group).leads)
}

// follow signals events that concern us. An overrun (ENOBUFS) lost some: that is a reason to look, and the subscription
// goes on.
func follow(ctx context.Context, conn *netlink.Conn, concerns func(netlink.Message) bool, signal func()) {
	for {
		messages, err := conn.Receive()
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, unix.ENOBUFS):
			signal()
		case err != nil:
			signal()
			return // closed
		}
		if slices.ContainsFunc(messages, concerns) {
			signal()
		}
	}
}

// concerns reports whether an event about a link or an address may need Reconcile. Our own changes don't; but the kernel
// tells whose a change was for IPv4 only, so a change of an IPv6 address counts when it differs from what is permitted.
func (k *Kernel) concerns(m netlink.Message) bool {
	if m.Header.Type != unix.RTM_NEWADDR && m.Header.Type != unix.RTM_DELADDR {
		return true
	}
	if m.Header.PID == k.links.port || len(m.Data) < unix.SizeofIfAddrmsg {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	f, _ := readAddress(m.Data)
	g := k.owner[k.links.subject(f.addr, f.index)]
	if g == nil {
		return true // the machine's own: routes, and the form of addresses, go by it
	}
	if m.Data[0] == unix.AF_INET {
		return true
	}
	return g.may(k.clock()) == (m.Header.Type == unix.RTM_DELADDR)
}

// ignore has the kernel drop the echoes of our own changes, which would wake us for each address.
func (e *events) ignore(port uint32) error {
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
	return e.routes.SetBPF(filter)
}

func asLoaded(kind uint16) uint32 {
	return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, kind)))
}

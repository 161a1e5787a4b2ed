package vip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/host/thread"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip/internal/address"
	"github.com/solevip/solevip/vip/internal/conns"
	"github.com/solevip/solevip/vip/internal/guard"
	"github.com/solevip/solevip/vip/internal/neighbour"
	"github.com/solevip/solevip/vip/internal/reach"
	"github.com/solevip/solevip/vip/internal/rtnl"
)

// The functions in this file serve commands that run beside the daemon, or before it. They need no
// Kernel, and change nothing in the node's network.

// Try installs a guard and destroys a connection in a temporary network namespace. It changes
// nothing on the node, except that the kernel may load modules. An error says what the kernel
// lacks; fs.ErrPermission means that nothing was tried. The result owned says whether the kernel
// can lock a guard against other processes.
func Try() (owned bool, err error) { return try() }

// TryNodePort is like [Try], for a guard that has a node port.
func TryNodePort() (owned bool, err error) { return try(guard.NodePort{Port: 1, Server: 2}) }

func try(ports ...guard.NodePort) (owned bool, err error) {
	thread.Run(func() {
		if err = unix.Unshare(unix.CLONE_NEWNET); err != nil {
			err = fmt.Errorf("network namespace for testing the nftables guard: %w", err)
			return
		}
		if owned, err = guard.Try(ports...); err == nil {
			err = conns.Try()
		}
	})
	return owned, err
}

// WhyUnroutable says for each address why this node could not reply to clients in its network.
// An address without a problem gets the zero value.
func WhyUnroutable(addresses []Address) ([]problem.Problem, error) {
	conn, err := rtnl.Dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	networks, err := address.ReadNetworks(conn)
	if err != nil {
		return nil, err
	}
	routes := reach.NewRoutes(conn, networks)
	out := make([]problem.Problem, len(addresses))
	for i, a := range addresses {
		found, _ := conn.Find(a.Interface) // a missing interface is another finding
		if on := found[a.Interface]; on.Running && !a.KeepPrefix {
			why, err := routes.ToClients(a.Prefix, "would be", a.Interface, on.Index)
			if err != nil {
				return nil, err
			}
			out[i] = why
		}
	}
	return out, nil
}

// WhoHas probes for addresses as [Kernel.Ask] does, until all are found or ctx ends. It returns the
// other hosts that have them, by [Address.Key].
func WhoHas(ctx context.Context, addresses []Address) (found map[string]claim.AddressConflict, err error) {
	const probePause = 300 * time.Millisecond
	sender, err := neighbour.DialSender()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, sender.Close()) }()
	detector, err := neighbour.DialDetector(sender, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, detector.Close()) }()
	var targets []neighbour.Target
	for _, a := range addresses {
		targets = append(targets, probeTarget("all", a, a.Interface))
	}
	found = map[string]claim.AddressConflict{}
	ctx, cancel := context.WithCancel(ctx)
	var mu sync.Mutex
	var reader sync.WaitGroup
	reader.Go(func() {
		err = detector.Listen(ctx, func(t neighbour.Target, mac net.HardwareAddr) {
			mu.Lock()
			defer mu.Unlock()
			found[t.Name] = conflictOf(t, mac)
		})
	})
	all := func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(found) == len(addresses)
	}
	var unsent error
	for ctx.Err() == nil && !all() {
		unsent = probeError(detector.Probe(targets))
		sleep.For(ctx, probePause)
	}
	cancel()
	reader.Wait()
	// A router with proxy ARP is recognised only after its first reply has been reported.
	maps.DeleteFunc(found, func(_ string, s claim.AddressConflict) bool { return detector.IsProxy(s.MAC) })
	return found, errors.Join(err, unsent)
}

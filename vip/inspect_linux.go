package vip

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/internal/problem"
)

// The functions here look at the network for commands that run beside the daemon, or before it.
// They install no guard and change nothing.

// Unroutable says for each address why this machine could not answer clients in its network, or "".
func Unroutable(addresses []Address) ([]string, error) {
	reasons, err := WhyUnroutable(addresses)
	return problem.Texts(reasons), err
}

// WhyUnroutable is [Unroutable] with codes and remedies; the problem is zero where there is none.
func WhyUnroutable(addresses []Address) ([]problem.Problem, error) {
	l, err := dialLinks()
	if err != nil {
		return nil, err
	}
	defer l.close()
	if _, err := l.list(func(subject) bool { return false }); err != nil {
		return nil, err
	}
	out := make([]problem.Problem, len(addresses))
	for i, a := range addresses {
		found, _ := l.find([]string{a.Interface}) // a missing interface is another finding
		if on := found[a.Interface]; on.running && !a.KeepPrefix {
			why, err := l.noRoute(a, "would be", a.Interface, on.index)
			if err != nil {
				return nil, err
			}
			out[i] = why
		}
	}
	return out, nil
}

// WhoHas asks on the links for addresses as [Kernel.Ask] does, until all are found or ctx ends. It
// returns the other machines that have them, by [Address.Key].
func WhoHas(ctx context.Context, addresses []Address) (found map[string]claim.Stranger, err error) {
	const name, askPause = "all", 300 * time.Millisecond
	k := &Kernel{log: slog.New(slog.DiscardHandler), groups: map[string]*group{name: {name: name, permitted: permitted{allowed: addresses}}}}
	defer func() { err = errors.Join(err, k.hangUp()) }()
	if k.frames, err = dialFrames(); err != nil {
		return nil, err
	}
	if k.neighbours, err = dialNeighbours(); err != nil {
		return nil, err
	}
	found = map[string]claim.Stranger{}
	ctx, cancel := context.WithCancel(ctx)
	var mu sync.Mutex
	var reader sync.WaitGroup
	reader.Go(func() {
		err = k.Strangers(ctx, func(_ string, s claim.Stranger) {
			mu.Lock()
			defer mu.Unlock()
			found[s.Address] = s
		})
	})
	var unasked error
	all := func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(found) == len(addresses)
	}
	for ctx.Err() == nil && !all() {
		unasked = k.Ask(name)
		select {
		case <-time.After(askPause):
		case <-ctx.Done():
		}
	}
	cancel()
	reader.Wait()
	// A router with proxy ARP is known as one only after its first answer.
	proxies := slices.Collect(maps.Keys(k.neighbours.proxies))
	maps.DeleteFunc(found, func(_ string, s claim.Stranger) bool {
		return slices.ContainsFunc(proxies, func(p proxy) bool { return p.mac == s.MAC })
	})
	return found, errors.Join(err, unasked)
}

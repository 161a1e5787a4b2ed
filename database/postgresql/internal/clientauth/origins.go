package clientauth

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

const (
	// A client's host name is looked up again after nameTime. All lookups together get lookupTime.
	nameTime, lookupTime = 30 * time.Second, 6 * time.Second
	// An earlier name outlasts this many lookups without an answer, so a lost packet is no finding.
	toleratedFailures = 2
	parallelLookups   = 32
)

// hostName is the result of the last lookup of an address.
type hostName struct {
	name     string
	at       time.Time
	failures int
}

// hostNames remembers the names of the present clients.
type hostNames map[netip.Addr]hostName

// findOrigins looks names up only if a rule has one.
func (k *Checker) findOrigins(ctx context.Context, rules []rule, clients []dbstate.Client) (all []origin) {
	if slices.ContainsFunc(rules, rule.namesHost) {
		k.names = k.names.refresh(ctx, clients)
	}
	var own []netip.Prefix
	if slices.ContainsFunc(rules, func(r rule) bool { return r.address == "samehost" || r.address == "samenet" }) {
		addresses, _ := net.InterfaceAddrs()
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				own = append(own, p)
			}
		}
	}
	for _, c := range clients {
		vip := netip.PrefixFrom(c.Local.Addr(), c.Local.Addr().BitLen())
		all = append(all, origin{c.Addr, k.names[c.Addr].name, append(slices.Clip(own), vip)})
	}
	return all
}

func (before hostNames) refresh(ctx context.Context, clients []dbstate.Client) hostNames {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	clients = keepDistinct(clients, func(c dbstate.Client) string { return c.Addr.String() })
	results, turns := make([]hostName, len(clients)), make(chan struct{}, parallelLookups)
	var lookups sync.WaitGroup
	for i, c := range clients {
		last := before[c.Addr]
		if results[i] = last; time.Since(last.at) < nameTime {
			continue
		}
		turns <- struct{}{} // each lookup ends with ctx
		lookups.Go(func() {
			defer func() { <-turns }()
			name, err := lookUpName(ctx, c.Addr)
			failed, _ := errors.AsType[*net.DNSError](err)
			results[i] = hostName{name: name, at: time.Now()}
			if err != nil && (failed == nil || !failed.IsNotFound) && last.failures < toleratedFailures {
				results[i] = hostName{name: last.name, failures: last.failures + 1}
			} else if err != nil {
				results[i].failures = last.failures
			}
		})
	}
	lookups.Wait()
	now := hostNames{}
	for i, c := range clients {
		now[c.Addr] = results[i]
	}
	return now
}

// lookUpName does as the server does: the address's first name must lead back to it.
func lookUpName(ctx context.Context, addr netip.Addr) (string, error) {
	names, err := net.DefaultResolver.LookupAddr(ctx, addr.String())
	if len(names) == 0 {
		return "", err
	}
	name := strings.TrimSuffix(names[0], ".")
	back, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	if !slices.ContainsFunc(back, func(a netip.Addr) bool { return a.Unmap() == addr }) {
		return "", err
	}
	return name, nil
}

package mysqlclients

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/host/proc"
)

const (
	// lookUpTime allows for one DNS server that doesn't answer, which costs 5 s by default.
	lookUpTime = 8 * time.Second
	// nameLasts is how long a result is used, and a second more for each address. On the primary, which
	// should idle, a result that came in time lasts as long as primaryNameLasts.
	nameLasts, primaryNameLasts = 15 * time.Second, 2 * time.Minute
	parallelLookUps             = 8
)

// LookUp returns the host name of an address, or "" if it has none.
type LookUp func(context.Context, netip.Addr) (string, error)

// hostName is how the server would know an address.
type hostName struct {
	name   string
	isSlow bool // the lookup didn't end
	readAt time.Time
}

// nameCache has the results of lookups.
type nameCache struct {
	mu      sync.Mutex
	results map[netip.Addr]hostName
}

// resolve looks up the addresses whose account may depend on a name. If there are none, it looks up one
// address to time the resolver. The primary goes by the names that it has shown, because its host cache
// outlasts a record in the DNS.
func (n *nameCache) resolve(
	ctx context.Context, lookUp LookUp, s *server, clients []dbstate.Client,
) (map[netip.Addr]hostName, error) {
	names, wanted := map[netip.Addr]hostName{}, map[netip.Addr]bool{}
	if !s.resolvesNames {
		return names, nil
	}
	needsName := map[string]bool{}
	for _, a := range s.accounts {
		if a.needsName() {
			needsName[a.user] = true
		}
	}
	var sample netip.Addr
	for _, c := range clients {
		switch addr := c.Addr.Unmap(); {
		case addr == netip.IPv6Loopback() || addr == netip.AddrFrom4([4]byte{127, 0, 0, 1}):
			names[c.Addr] = hostName{name: "localhost"}
		case s.isWritable && c.Name != "":
			names[c.Addr] = hostName{name: c.Name}
		case needsName[c.User] || needsName[""] || c.User == "" && len(needsName) > 0:
			wanted[c.Addr] = true
		case !sample.IsValid() || c.Addr.Less(sample):
			sample = c.Addr
		}
	}
	if len(wanted) == 0 && sample.IsValid() {
		wanted[sample] = true
	}
	err := n.refresh(ctx, lookUp, wanted, s.isWritable)
	all := maps.Clone(n.results)
	maps.Copy(all, names)
	return all, err
}

// refresh leaves a result for each wanted address, and no others.
func (n *nameCache) refresh(ctx context.Context, lookUp LookUp, wanted map[netip.Addr]bool, isPrimary bool) error {
	if n.results == nil {
		n.results = map[netip.Addr]hostName{}
	}
	maps.DeleteFunc(n.results, func(addr netip.Addr, result hostName) bool {
		lasts := nameLasts
		if isPrimary && !result.isSlow {
			lasts = primaryNameLasts
		}
		return !wanted[addr] || time.Since(result.readAt) > lasts+time.Duration(len(wanted))*time.Second
	})
	maps.DeleteFunc(wanted, func(addr netip.Addr, _ bool) bool { return !n.results[addr].readAt.IsZero() })
	var failed error
	isSlow := false // each further batch would wait as long
	for batch := range slices.Chunk(slices.Collect(maps.Keys(wanted)), parallelLookUps) {
		var lookUps sync.WaitGroup
		skips := isSlow
		for _, addr := range batch {
			lookUps.Go(func() {
				result, err := hostName{isSlow: true, readAt: time.Now()}, error(nil)
				if !skips {
					result, err = timeLookUp(ctx, lookUp, addr)
				}
				n.mu.Lock()
				defer n.mu.Unlock()
				if failed, isSlow = cmp.Or(failed, err), isSlow || result.isSlow; err == nil {
					n.results[addr] = result
				}
			})
		}
		lookUps.Wait()
	}
	return failed
}

func timeLookUp(ctx context.Context, lookUp LookUp, addr netip.Addr) (hostName, error) {
	brief, cancel := context.WithTimeout(ctx, lookUpTime)
	defer cancel()
	name, err := lookUp(brief, addr.Unmap().WithZone(""))
	isSlow := brief.Err() != nil && ctx.Err() == nil
	if err != nil && !isSlow {
		return hostName{}, fmt.Errorf("look up the name of %s: %w", addr, err)
	}
	return hostName{name, isSlow, time.Now()}, nil
}

// likeAnAddress matches the names that the servers ignore, because they could pass for an address.
var likeAnAddress = regexp.MustCompile(`^\d+\.`)

// SystemLookUp resolves as the server of a data directory does: as its user, and through the C library.
// Go's own resolver knows only two of the sources in nsswitch.conf. A name counts only if it leads back
// to the address.
func SystemLookUp(data string) LookUp {
	return func(ctx context.Context, addr netip.Addr) (string, error) {
		reverse, err := runGetent(ctx, data, "hosts", addr.String())
		if len(reverse) < 2 || likeAnAddress.MatchString(reverse[1]) {
			return "", err
		}
		forward, err := runGetent(ctx, data, "ahosts", reverse[1])
		if !slices.Contains(forward, addr.String()) {
			return "", err
		}
		return reverse[1], nil
	}
}

// runGetent returns the words of the entries for a key.
func runGetent(ctx context.Context, data, table, key string) ([]string, error) {
	const notFound = 2
	path, err1 := exec.LookPath("getent")
	user, err2 := confine.To(data).Runner()
	if err := cmp.Or(err1, err2); err != nil || strings.HasPrefix(key, "-") {
		return nil, err
	}
	result, err := proc.Run(ctx, proc.Command{Path: path, Args: []string{table, key}, Env: proc.Env(), User: user})
	switch {
	case err != nil || result.Code == notFound:
		return nil, err
	case result.Code != 0:
		return nil, fmt.Errorf("getent %s: exit status %d", table, result.Code)
	}
	return strings.Fields(string(result.Output)), nil
}

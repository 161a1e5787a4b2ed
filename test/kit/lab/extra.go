package lab

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

// PerInstance is how many addresses each further virtual router of a lab has.
const PerInstance = 4

// extra is a virtual router beside the one that is judged: only its cost and its addresses are looked at.
type extra struct {
	Name      string
	Link      string
	VRID      int
	Addresses []netip.Prefix
}

// Joined lists the addresses with commas.
func (x extra) Joined() string {
	var out []string
	for _, a := range x.Addresses {
		out = append(out, a.String())
	}
	return strings.Join(out, ",")
}

// perLink is how many further virtual routers one link has room for.
const perLink = 254

// extras are the lab's further virtual routers. Those that the first link has no room for are on
// further links, see [Lab.plugSegments].
func (o Options) extras() []extra {
	var out []extra
	for i := range o.Extra {
		segment, id := i/perLink, i%perLink+1
		if id >= vrid {
			id++
		}
		x := extra{Name: fmt.Sprintf("x%03d", segment*1000+id), Link: segmentLink(segment), VRID: id}
		for a := range o.perExtra() {
			ip := [4]byte{10, 78, byte(id), byte(segment*PerInstance + a + 1)}
			x.Addresses = append(x.Addresses, netip.PrefixFrom(netip.AddrFrom4(ip), 32))
		}
		out = append(out, x)
	}
	return out
}

func (o Options) perExtra() int {
	if o.Single {
		return 1
	}
	return PerInstance
}

// VIPs is how many virtual addresses the lab has.
func (o Options) VIPs() int { return 1 + o.Extra*o.perExtra() }

// isVIP reports whether an address is one of them.
func (o Options) isVIP(a netip.Addr) bool {
	return a == VIP || o.Extra > 0 && netip.MustParsePrefix("10.78.0.0/16").Contains(a)
}

// CountVIPs is how many virtual addresses a machine's kernel has.
func (l *Lab) CountVIPs(node string) (int, error) {
	n := 0
	err := inside(l.Namespace(node), func() error {
		addrs, err := netlink.AddrList(nil, netlink.FAMILY_V4)
		for _, a := range addrs {
			if ip, ok := netip.AddrFromSlice(a.IP.To4()); ok && l.isVIP(ip) {
				n++
			}
		}
		return err
	})
	return n, err
}

// AwaitVIPs waits until a machine has all virtual addresses.
func (l *Lab) AwaitVIPs(ctx context.Context, node string) error {
	have := 0
	err := poll(ctx, func() bool {
		n, err := l.CountVIPs(node)
		have = n
		return err == nil && n == l.VIPs()
	})
	if err != nil {
		return fmt.Errorf("%s has %d of %d virtual addresses: %w", node, have, l.VIPs(), err)
	}
	return nil
}

// Comings are the times at which virtual addresses came up on a machine, each for the first time.
type Comings struct {
	mu    sync.Mutex
	first map[netip.Addr]time.Time
	err   error
}

// FollowVIPs notes what a machine's kernel tells of virtual addresses from now on, until ctx ends.
func (l *Lab) FollowVIPs(ctx context.Context, node string) (*Comings, error) {
	ns, err := netns.GetFromName(l.Namespace(node))
	if err != nil {
		return nil, fmt.Errorf("network namespace of %s: %w", node, err)
	}
	defer ns.Close()
	c := &Comings{first: map[netip.Addr]time.Time{}}
	updates := make(chan netlink.AddrUpdate, 4096)
	err = netlink.AddrSubscribeWithOptions(updates, ctx.Done(), netlink.AddrSubscribeOptions{
		Namespace: &ns, ReceiveBufferSize: 16 << 20, ReceiveBufferForceSize: mayForceBuffers(),
		ErrorCallback: func(err error) {
			if ctx.Err() == nil {
				c.mu.Lock()
				c.err = err
				c.mu.Unlock()
			}
		},
	})
	if err != nil {
		return nil, fmt.Errorf("addresses of %s: %w", node, err)
	}
	l.children.Go(func() {
		for u := range updates {
			ip, ok := netip.AddrFromSlice(u.LinkAddress.IP.To4())
			c.mu.Lock()
			if _, known := c.first[ip]; ok && u.NewAddr && !known && l.isVIP(ip) {
				c.first[ip] = wall()
			}
			c.mu.Unlock()
		}
	})
	return c, nil
}

// Await waits until n addresses have come, and says when the first and the last did.
func (c *Comings) Await(ctx context.Context, n int) (first, last time.Time, err error) {
	err = poll(ctx, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.err != nil || len(c.first) >= n
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		err = c.err
	}
	if err != nil {
		return first, last, fmt.Errorf("%d of %d virtual addresses came up: %w", len(c.first), n, err)
	}
	var times []time.Time
	for _, at := range c.first {
		times = append(times, at)
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[0], times[len(times)-1], nil
}

// CPU is [Lab.Processor].
func (l *Lab) CPU(node string) (time.Duration, error) { return l.Processor(node) }

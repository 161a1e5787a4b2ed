package conns

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/solevip/solevip/vip/internal/subject"
)

// Address is an address whose connections end when it goes down.
type Address struct {
	Key subject.Key
	// KeepTracked leaves its tracked connections alone. Gateways copy those to each other, and
	// would copy a deletion too.
	KeepTracked bool
}

// Group remembers whether a group's addresses may have connections left.
type Group struct {
	addrs    []Address
	used     bool      // true from MarkUsed until the connections have ended
	deletion *deletion // nil unless a deletion's result has yet to be collected
}

// NewGroup returns a group that counts as used, because an earlier process may have had it up.
func NewGroup(addrs []Address) *Group { return &Group{addrs: addrs, used: true} }

// MarkUsed records that the addresses may get connections from now on.
func (g *Group) MarkUsed() { g.used = true }

// deletion is a deletion of tracked connections in the background.
type deletion struct {
	done chan struct{}
	err  error // valid after done is closed
}

func (d *deletion) running() bool {
	if d == nil {
		return false
	}
	select {
	case <-d.done:
		return false
	default:
		return true
	}
}

// Cleaner ends the connections of groups. It is not safe for concurrent use.
type Cleaner struct {
	sockets   *Sockets
	conntrack *Conntrack
	keyOf     func(addr netip.Addr, link int) subject.Key
	log       *slog.Logger
	deletions sync.WaitGroup
}

// NewCleaner returns a cleaner. The function keyOf identifies a socket's local address.
func NewCleaner(sockets *Sockets, conntrack *Conntrack, keyOf func(addr netip.Addr, link int) subject.Key, log *slog.Logger) *Cleaner {
	return &Cleaner{sockets: sockets, conntrack: conntrack, keyOf: keyOf, log: log}
}

// EndInBackground destroys the groups' sockets, and starts to delete their tracked connections. On
// a busy node that search takes seconds, and no renewal may wait for it. The caller must keep the
// guard closed until a later End has returned.
func (c *Cleaner) EndInBackground(groups []*Group) error {
	groups = slices.DeleteFunc(slices.Clone(groups), func(g *Group) bool { return g.deletion.running() })
	groups, gone, err := c.destroySockets(groups)
	if err != nil || len(groups) == 0 {
		return err
	}
	d := &deletion{done: make(chan struct{})}
	for _, g := range groups {
		g.deletion = d
	}
	c.deletions.Go(func() {
		defer close(d.done)
		if d.err = c.conntrack.deleteFlows(gone); d.err != nil {
			c.log.Warn("conntrack entries not deleted; retrying before the VIPs come up again", "error", d.err)
		}
	})
	return nil
}

// End ends the groups' connections, and returns when none is left.
func (c *Cleaner) End(groups []*Group) error {
	groups, gone, err := c.destroySockets(groups)
	if err != nil || len(groups) == 0 {
		return err
	}
	if err := c.conntrack.deleteFlows(gone); err != nil {
		return err
	}
	for _, g := range groups {
		g.used = false
	}
	return nil
}

// EndAddresses ends all connections of single addresses, and returns when none is left.
func (c *Cleaner) EndAddresses(gone map[subject.Key]bool) error {
	if _, err := c.destroy(gone); err != nil || c.conntrack.empty() {
		return err
	}
	// The tracked connections of a node port are harmless, and the search would delay a renewal.
	maps.DeleteFunc(gone, func(s subject.Key, _ bool) bool { return subject.IsNodePort(s.Addr) })
	return c.conntrack.deleteFlows(gone)
}

// Wait waits for the deletions in the background. Call it before closing the Conntrack.
func (c *Cleaner) Wait() { c.deletions.Wait() }

// destroySockets waits for the groups' running deletions, and destroys their sockets. It returns
// the groups and the addresses that may have tracked connections left.
func (c *Cleaner) destroySockets(groups []*Group) (left []*Group, gone map[subject.Key]bool, err error) {
	gone = map[subject.Key]bool{}
	for _, g := range groups {
		if g.deletion != nil {
			<-g.deletion.done
			g.used, g.deletion = g.deletion.err != nil, nil
		}
		if g.used {
			left = append(left, g)
			for _, a := range g.addrs {
				gone[a.Key] = true
			}
		}
	}
	if len(gone) == 0 {
		return nil, nil, nil
	}
	killed, err := c.destroy(gone)
	if killed > 0 {
		c.log.Info("terminated connections to the VIP", "count", killed)
	}
	if err != nil {
		return nil, nil, err
	}
	clear(gone)
	tracks := !c.conntrack.empty()
	for _, g := range left {
		g.used = false
		for _, a := range g.addrs {
			if tracks && !a.KeepTracked {
				g.used, gone[a.Key] = true, true
			}
		}
	}
	return slices.DeleteFunc(left, func(g *Group) bool { return !g.used }), gone, nil
}

func (c *Cleaner) destroy(gone map[subject.Key]bool) (killed int, err error) {
	return c.sockets.destroy(func(a netip.Addr, link int) bool { return gone[c.keyOf(a, link)] })
}

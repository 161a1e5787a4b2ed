// Package clientlist releases the clients of a VIP's previous holder. A client that waits for a
// reply sends nothing, so it would not notice for hours that the VIP has moved.
//
// The holder lists the VIP's TCP connections regularly, and sends the changes to the members that
// may take over. A node that has announced a VIP tickles the clients on all lists: its own, its
// copies, and what the other members still have. Package vip sends those tickles, and only under
// the permit.
//
// The lists are only hints. They are bounded, no other part waits for them, and
// an entry that is out of date costs a few packets.
package clientlist

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/solevip/solevip/internal/set"
)

// Connection is a TCP connection to a VIP.
type Connection struct {
	Local  netip.AddrPort `json:"vip"`
	Remote netip.AddrPort `json:"client"`
	// SYN is the sequence number of a connection attempt that waits, and otherwise 0.
	SYN uint32 `json:"syn,omitempty"`
}

// Kernel is this node's network stack. Only Connections and Tickle may block.
type Kernel interface {
	// Connections lists the connections to the VIPs that are up, unless none can be new.
	Connections(each func(Connection)) (listed bool, err error)
	// Protects reports whether this node may ever hold a VIP.
	Protects(netip.Addr) bool
	// Serves reports whether this node has a permit for a VIP, and has announced it.
	Serves(netip.Addr) bool
	// Tickle makes clients send a segment. It skips the VIPs that this node doesn't serve.
	Tickle([]Connection) error
}

// Options describe one member.
type Options struct {
	Kernel Kernel
	// Successors are the members that get this node's list. Link must be set if there are any.
	Successors []string
	Link       Link
	TTL        time.Duration // of a lease
	// File keeps the copies of members that have gone silent, for the next daemon. It may be "".
	File string
	Log  *slog.Logger
}

const (
	// MaxConnections limits a node's own list.
	MaxConnections = 1 << 16
	// scanInterval leaves 0.75 s to report a connection that must be covered after 2 s.
	scanInterval = 1250 * time.Millisecond
)

// Keeper keeps one member's lists. It is safe for concurrent use.
type Keeper struct {
	o       Options
	limiter *rate.Limiter // of all tickles
	wake    chan struct{} // signals new batches

	saved int // connections in the file

	mu      sync.Mutex
	own     *ownList
	copies  map[string]*copiedList // by the member that sent them
	waiting attempts               // at VIPs that this node doesn't serve
	senders []*sender
	batches []batch // that Run has yet to start
}

// New returns a keeper that does nothing until Run.
func New(o Options) *Keeper {
	k := &Keeper{
		o: o, limiter: rate.NewLimiter(ticklesPerSecond, ticklesAtOnce), wake: make(chan struct{}, 1),
		copies: map[string]*copiedList{},
	}
	k.own = newOwnList(o.TTL, func(c Connection) {
		for _, s := range k.senders {
			s.noteChange(c)
		}
	})
	for _, node := range o.Successors {
		k.senders = append(k.senders, newSender(k, node))
	}
	k.load()
	return k
}

// Run lists, sends and tickles until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, s := range k.senders {
		wg.Go(func() { s.run(ctx) })
	}
	wg.Go(func() { k.scanRegularly(ctx) })
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		}
		k.mu.Lock()
		for _, b := range k.batches {
			wg.Go(func() { k.tickle(ctx, b) })
		}
		k.batches = nil
		k.mu.Unlock()
	}
}

func (k *Keeper) scanRegularly(ctx context.Context) {
	ticker := time.NewTicker(scanInterval)
	defer ticker.Stop()
	var found []Connection
	var failing, full bool
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		found = found[:0]
		listed, err := k.o.Kernel.Connections(func(c Connection) {
			if len(found) <= MaxConnections {
				found = append(found, c)
			}
		})
		if err != nil && !failing {
			k.o.Log.Warn("can't list the connections to the VIPs; after a failover their clients may wait for a timeout", "error", err)
		}
		if listed && len(found) > MaxConnections && !full {
			full = true
			k.o.Log.Warn("too many connections to the VIPs; after a failover the rest may wait for a timeout", "limit", MaxConnections)
		}
		failing = err != nil
		k.mu.Lock()
		if listed {
			k.own.update(time.Now(), found, k.o.Kernel.Serves)
		}
		if len(k.own.entries) > 0 {
			k.wakeSenders() // also without news, to notice a member that has restarted
		}
		k.mu.Unlock()
		k.save()
	}
}

// Announced releases the previous clients of VIPs that this node has just announced.
func (k *Keeper) Announced(addrs []netip.Addr) {
	k.mu.Lock()
	defer k.mu.Unlock()
	taken := set.Of(addrs)
	k.start(batch{all: k.waiting.take(time.Now(), taken), rounds: attemptRounds})
	k.adopt(k.surrender(taken, len(k.own.entries)+len(k.copies)*maxCopied))
	for _, s := range k.senders {
		for _, a := range addrs {
			s.claims[a] = true
		}
	}
	k.wakeSenders()
}

// Waiting reports a connection attempt that waits for the next holder.
func (k *Keeper) Waiting(c Connection) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	k.waiting.add(now, c) // the VIP may come back to this node
	for _, s := range k.senders {
		s.waiting.add(now, c)
	}
	k.wakeSenders()
}

// Expected lists the attempts that are waiting for some VIPs, oldest first.
func (k *Keeper) Expected(vips []netip.Addr) []Connection {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.waiting.at(time.Now(), set.Of(vips))
}

// Stranded reports whether no successor knows of a connection, and none can be reached.
func (k *Keeper) Stranded(c Connection) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.own.entries[c]
	return len(k.senders) > 0 && !slices.ContainsFunc(k.senders, (*sender).reaches) && (e == nil || !e.reported)
}

// lingerTime is about as long as a promotion takes.
const lingerTime = 500 * time.Millisecond

// Linger delays the end of a daemon that has just handed over, if clients have been waiting. More
// will send their SYNs here until the next holder has announced the VIP.
func (k *Keeper) Linger() {
	k.mu.Lock()
	k.waiting.expire(time.Now(), waitTime)
	needed := len(k.waiting) > 0 && len(k.senders) > 0
	k.mu.Unlock()
	if needed {
		time.Sleep(lingerTime)
	}
}

// surrender removes up to limit connections of some VIPs from all lists, and returns them.
func (k *Keeper) surrender(addrs map[netip.Addr]bool, limit int) []Connection {
	all := k.own.take(addrs, limit)
	for _, list := range k.copies {
		all = append(all, list.take(addrs, limit-len(all))...)
	}
	return all
}

// adopt tickles a previous holder's connections. It lists them as its own for a while, in case this
// node fails before it has reached their clients.
func (k *Keeper) adopt(all []Connection) {
	if all = k.own.adopt(time.Now(), all); len(all) > 0 {
		k.start(batch{all: all, rounds: connectionRounds(all), logged: true})
	}
}

func (k *Keeper) wakeSenders() {
	for _, s := range k.senders {
		signal(s.wake)
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

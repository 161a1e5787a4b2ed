package remote

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
)

// Reconnection returns the longest time that a node needs to reach the arbiters again after an
// outage, and how often this node heard none of them.
//
// A node tries all arbiters side by side. It gives up a silent connection or a dial, and pauses.
// Then it dials again, and that arbiter may have to learn who leads. A holder pauses less (see
// hurry), but not if it runs an earlier release, or if the arbiter is busy.
func (l *Ledger) Reconnection() (longest time.Duration, losses uint64) {
	for _, p := range l.posts {
		giveUp, again := max(p.patience(), wire.GreetLimit), max(wire.GreetLimit, electionTakes*p.heartbeatOrDefault())
		longest = max(longest, giveUp+longestPause+again)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return longest, l.losses
}

// hurry ends the pause of one lost arbiter per beat, while this node has nobody to ask and its
// silence can get it fenced. The arbiters take turns and each node has its own rhythm, so thousands
// of holders don't all dial an arbiter in the moment of its return.
func (l *Ledger) hurry(ctx context.Context) {
	interval := l.o.TTL / 4
	for turn := rand.N(len(l.posts)); ctx.Err() == nil; {
		_, reign := l.route()
		if !l.urgent() {
			wire.Pause(ctx, reign.Done(), l.o.TTL)
			continue
		}
		wire.Pause(ctx, nil, interval-rand.N(interval/4+1))
		for range l.posts {
			turn = (turn + 1) % len(l.posts)
			if !l.urgent() || l.posts[turn].retry() {
				break
			}
		}
	}
}

// urgent reports whether this node has no arbiter to ask, and may be a holder or a suspect.
func (l *Ledger) urgent() bool {
	if to, _ := l.route(); to != nil {
		return false
	}
	seen, known := l.feed.Record()
	return !known || l.involved(seen)
}

// retry ends the current or next pause before a dial, and reports whether it did. It spares an
// arbiter that accepted the last connection and fell silent, or never served it: handshakes are what
// a busy one has no time for.
func (p *post) retry() bool {
	if !p.unreached.Load() {
		return false
	}
	select {
	case p.wake <- struct{}{}:
		return true
	default:
		return false
	}
}

// closeOrphans closes connections from an address that was removed from this machine. The kernel
// reports no error for them, and the patience with a silent arbiter can outlast a lease.
func (l *Ledger) closeOrphans() {
	if l.o.ownAddresses == nil {
		return
	}
	addresses := sync.OnceValues(l.o.ownAddresses)
	for _, p := range l.posts {
		p.mu.Lock()
		c := p.conn
		p.mu.Unlock()
		if c == nil {
			continue
		}
		from, is := c.LocalAddr().(*net.TCPAddr)
		if !is || from.IP.IsLoopback() { // no interface lists all of those
			continue
		}
		all, err := addresses()
		if err == nil && !slices.ContainsFunc(all, func(a net.Addr) bool { n, is := a.(*net.IPNet); return is && n.IP.Equal(from.IP) }) {
			c.Close()
		}
	}
}

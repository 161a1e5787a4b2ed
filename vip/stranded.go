package vip

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/vip/internal/conns"
)

// lastResetTime is how long before the guard closes the stranded clients are reset. It covers
// listing the sockets of a busy server.
const lastResetTime = 50 * time.Millisecond

// lastReset resets the clients that connected after this node was cut off from its peers. No other
// node can tickle them, and no reset passes once the guard has closed. It doesn't use Kernel.mu, so
// it can't delay a renewal that still arrives.
type lastReset struct {
	clients *Clients

	mu      sync.Mutex
	sockets *conns.Sockets
	timer   *time.Timer // Kernel.mu protects the field
}

// schedule is called whenever the guard has been opened until an instant.
func (r *lastReset) schedule(openUntil time.Duration) {
	wait := openUntil - lastResetTime - r.clients.k.clock()
	if r.timer == nil {
		r.timer = time.AfterFunc(wait, r.run)
	} else {
		r.timer.Reset(wait)
	}
}

func (r *lastReset) run() {
	r.mu.Lock()
	defer r.mu.Unlock()
	k, observer := r.clients.k, r.clients.observer.Load()
	if observer == nil || r.sockets == nil {
		return
	}
	closing := func(g *group) bool {
		left := time.Duration(g.closesAt.Load()) - k.clock()
		return g.permitted(k.clock()) && left > 0 && left < 2*lastResetTime
	}
	n, err := r.sockets.DestroyIf(func(local, remote netip.AddrPort) bool {
		return local.Addr() != remote.Addr() && slices.ContainsFunc(k.groups.byVIP[local.Addr()], closing) &&
			(*observer).Stranded(Connection{Local: local, Remote: remote})
	})
	if n > 0 {
		k.log.Info("the lease is ending; reset the connections that no other member knows of", "count", n)
	}
	if err != nil {
		k.log.Warn("could not reset client connections; clients may wait for a timeout", "error", err)
	}
}

// Close may be called again. The caller has Kernel.mu.
func (r *lastReset) Close() (err error) {
	if r.timer != nil {
		r.timer.Stop()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sockets != nil {
		err, r.sockets = r.sockets.Close(), nil
	}
	return err
}

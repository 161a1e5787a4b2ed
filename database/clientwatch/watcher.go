// Package clientwatch keeps a member's list of the primary's clients. On the primary it feeds a
// [clients.Tracker] from the kernel and the server. On a replica it fetches the primary's list, and
// keeps the last one. The package decides nothing, and the list never reaches the ledger.
package clientwatch

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
)

// Options configure a watcher.
type Options struct {
	// Entries are the group's VIPs, and the private addresses of its node port.
	Entries []netip.Addr
	// Nodes are the configured addresses of the cluster's nodes, and Own lists this node's present ones.
	Nodes []netip.Addr
	Own   func() []netip.Addr
	// Open begins to watch the server's port.
	Open func() (Sockets, error)
	// Fetch calls [Watcher.Answer] on another member. It is nil if the members have no channel.
	Fetch func(ctx context.Context, node string, r clients.Request) (clients.List, error)
	// IsRouted gives [dbstate.Client.RoutedByGroup]. It may be nil.
	IsRouted func(netip.Addr) bool
	// Saved is what the previous process of this boot last passed to Save, or nil.
	Saved []byte
	Save  func([]byte) error
	Log   *slog.Logger
}

// Keeper is what a watcher needs of the keeper of its server.
type Keeper struct {
	Census func(ctx context.Context, withCounters bool) (dbstate.Census, error)
	Clock  func() time.Duration
	// Place returns the member's present place in its group.
	Place func() Place
	// Promoted has Place asked at once, so that the first client after a move is seen. It may be nil.
	Promoted <-chan struct{}
	// Listed is called with the [clients.List.Digest] of the clients that must be rehearsed now.
	Listed func(digest string)
	// Sampled is called on the primary after each sample.
	Sampled func(clients.Activity)
}

// Place says where a member gets its list from. It is zero while there is no primary.
type Place struct {
	// Serves is the epoch in which this member serves the clients, or 0.
	Serves uint64
	// Primary is the other member that does, or "".
	Primary string
}

// Watcher belongs to one group on one member.
type Watcher struct {
	o        Options
	isCutOff atomic.Bool
	warnOnce sync.Once

	mu   sync.Mutex
	list clients.List // to be rehearsed here
	// offered is the last list that this member has rehearsed as the primary, or nil.
	offered *clients.List
	tracks  bool
	changed chan struct{} // closed, and replaced, with each new offer
	saved   string        // the version in the file
}

// New returns a watcher with the list of the previous process, if there was one.
func New(o Options) *Watcher {
	w := &Watcher{o: o, changed: make(chan struct{})}
	if json.Unmarshal(o.Saved, &w.list) != nil {
		w.list = clients.List{}
	}
	w.saved = w.list.Version()
	return w
}

// placeEvery is how often the watcher asks for its place.
const placeEvery = time.Second

// awaitPlace reports false if ctx ends first.
func (k Keeper) awaitPlace(ctx context.Context) bool {
	select {
	case <-ctx.Done():
	case <-k.Promoted:
	case <-time.After(placeEvery):
	}
	return ctx.Err() == nil
}

// Run keeps the list until ctx ends.
func (w *Watcher) Run(ctx context.Context, k Keeper) {
	k.Listed(w.List().Digest())
	for ctx.Err() == nil {
		switch at := k.Place(); {
		case at.Serves != 0:
			w.track(ctx, k, at)
		case at.Primary != "" && w.o.Fetch != nil:
			w.follow(ctx, k, at)
		default:
			k.awaitPlace(ctx)
		}
	}
}

// List returns the list that this member rehearses. On the primary it has no Lacks.
func (w *Watcher) List() clients.List {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.list
	l.Clients = slices.Clone(l.Clients)
	for i, c := range l.Clients {
		l.Clients[i].RoutedByGroup = w.o.IsRouted != nil && w.o.IsRouted(c.Addr)
		if i < len(l.Terms) {
			l.Clients[i].Terms = l.Terms[i]
		}
	}
	return l
}

// update changes the list, saves it, and has new clients rehearsed. Only Run's goroutine calls it.
func (w *Watcher) update(k Keeper, change func(*clients.List)) {
	w.mu.Lock()
	change(&w.list)
	l := w.list
	w.mu.Unlock()
	version := l.Version()
	if version == w.saved {
		return
	}
	w.saved = version
	k.Listed(l.Digest())
	text, _ := json.Marshal(l) // addresses and strings can't fail
	if err := w.o.Save(text); err != nil {
		w.o.Log.Debug("the list of clients was not saved", "error", err)
	}
}

package clientwatch

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// answerWithin is how long the primary keeps a request waiting for news. So a new client reaches
	// the replicas at once, and an idle primary answers rarely.
	answerWithin = 25 * time.Second
	// The pause after a failed request doubles up to longestRetry. Release 0.5.0 has no list at all.
	longestRetry = 8 * time.Second
	// cutOffAfter is how long requests may fail before [Watcher.IsCutOff] says so.
	cutOffAfter = time.Minute
	// maxAddrs limits [clients.List.Members].
	maxAddrs = 256
)

var errNoList = errors.New("this node has not rehearsed the clients as their primary")

func (w *Watcher) setTracking(tracks bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tracks, w.offered = tracks, nil
}

// Offer takes the result of a rehearsal of a list. Only now does a primary give that list to its
// replicas, so they never judge a client for which it has no result.
func (w *Watcher) Offer(l clients.List, found []dbstate.Finding) {
	l.Lacks, l.Terms = nil, nil
	if slices.ContainsFunc(l.Clients, func(c dbstate.Client) bool { return c.Terms != "" }) {
		for _, c := range l.Clients {
			l.Terms = append(l.Terms, c.Terms)
		}
	}
	for _, f := range found {
		if f.Needs != "" {
			l.Lacks = append(l.Lacks, f.Needs)
		}
	}
	slices.Sort(l.Lacks)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.tracks && (w.offered == nil || w.offered.Version() != l.Version()) {
		close(w.changed)
		w.offered, w.changed = &l, make(chan struct{})
	}
}

// Answer returns the primary's list, once that differs from the replica's or some time has passed.
func (w *Watcher) Answer(ctx context.Context, r clients.Request) (clients.List, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list.Members = addAddrs(w.list.Members, r.Addrs)
	for ctx.Err() == nil && (w.offered == nil || w.offered.Version() == r.Version) {
		changed := w.changed
		w.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		w.mu.Lock()
	}
	if w.offered == nil {
		return clients.List{}, errNoList
	}
	return *w.offered, nil
}

// follow fetches the primary's list while this member's place stays. After an error it keeps the last.
func (w *Watcher) follow(ctx context.Context, k Keeper, at Place) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		defer cancel()
		for k.awaitPlace(ctx) && k.Place() == at {
		}
	})
	defer w.isCutOff.Store(false)
	for pause, answeredAt := placeEvery, k.Clock(); ctx.Err() == nil; sleep.For(ctx, pause) {
		fetched, err := w.fetch(ctx, at.Primary)
		w.isCutOff.Store(err != nil && k.Clock()-answeredAt > cutOffAfter)
		if err != nil {
			pause = min(2*pause, longestRetry)
			continue
		}
		pause, answeredAt = placeEvery, k.Clock()
		w.update(k, func(l *clients.List) { *l = fetched })
	}
}

// IsCutOff reports whether this replica keeps failing to fetch the list. It also does while the
// primary is down, or runs release 0.5.0.
func (w *Watcher) IsCutOff() bool { return w.isCutOff.Load() }

func (w *Watcher) fetch(ctx context.Context, primary string) (clients.List, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*answerWithin)
	defer cancel()
	l, err := w.o.Fetch(ctx, primary, clients.Request{Version: w.List().Version(), Addrs: w.o.Own()})
	if err != nil && !errors.Is(err, context.Canceled) {
		w.o.Log.Debug("the primary's list of clients was not fetched", "error", err)
	}
	l.Clients = l.Clients[:min(len(l.Clients), clients.Limit)]
	return l, err
}

// addAddrs returns a new slice, because copies of a list share the old one. The oldest addresses go.
func addAddrs(known, more []netip.Addr) []netip.Addr {
	all := slices.Clone(known)
	for _, a := range more[:min(len(more), maxAddrs/4)] {
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all[max(0, len(all)-maxAddrs):]
}

package clientwatch

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// censusLimit is how long the server may take to list its sessions.
	censusLimit = 5 * time.Second
	// A search lists the sessions until the next sample at most. After each listing it rests
	// searchRest times as long as that took, and at least searchEvery.
	searchRest, searchEvery = 3, time.Millisecond
	// Searches may list sessions for searchBurst, and after that for one part in searchShare of the
	// time. Without this limit, a steady stream of new clients would keep them going.
	searchBurst, searchShare = 8 * time.Second, 100
	// reopenAfter is the pause after the kernel has refused to report sockets.
	reopenAfter = 10 * time.Second
)

// track follows this server's own clients while its place stays.
func (w *Watcher) track(ctx context.Context, k Keeper, at Place) {
	w.setTracking(true)
	defer w.setTracking(false)
	w.update(k, func(l *clients.List) { l.Lacks, l.Terms, l.Members = nil, nil, addAddrs(l.Members, w.o.Own()) })
	sockets, err := w.o.Open()
	if err != nil {
		w.warnOnce.Do(func() {
			w.o.Log.Warn("the clients can't be listed, so they are neither rehearsed nor awaited", "error", err)
		})
		sleep.For(ctx, reopenAfter)
		return
	}
	defer sockets.Close()
	t := clients.NewTracker(k.Clock(), w.o.Entries, w.List().Clients)
	var repaidAt time.Duration // when the searches so far have shrunk to their share
	for ctx.Err() == nil && k.Place() == at {
		if err := w.sample(ctx, k, t, sockets); err != nil && ctx.Err() == nil {
			w.o.Log.Debug("the clients could not be listed", "error", err)
		}
		now := k.Clock()
		next := now + clients.SampleEvery
		if repaidAt-now < searchShare*searchBurst && t.BeginSearch(now) {
			repaidAt = max(repaidAt, now) + searchShare*search(ctx, k, t, next)
		}
		sleep.For(ctx, next-k.Clock())
	}
}

// sample reads the kernel first, so the server has counted every connection that has ended.
func (w *Watcher) sample(ctx context.Context, k Keeper, t *clients.Tracker, sockets Sockets) error {
	s, err := sockets.Sample()
	if err != nil {
		return err
	}
	w.mu.Lock()
	t.Members = slices.Concat(w.o.Nodes, w.list.Members)
	w.mu.Unlock()
	var census *dbstate.Census
	if t.NeedsCensus(k.Clock(), s) {
		ctx, cancel := context.WithTimeout(ctx, censusLimit)
		defer cancel()
		var c dbstate.Census
		if c, err = k.Census(ctx, true); err == nil {
			census = &c
		}
	}
	now := k.Clock()
	activity := t.Observe(now, s, census)
	if err == nil || activity.LoggedIn.Any() { // otherwise a client may have been missed
		k.Sampled(activity)
	}
	w.update(k, func(l *clients.List) { l.Clients = t.List(now) })
	return err
}

// search tries to see a session that lasts only for milliseconds. It returns how long its listings took.
func search(ctx context.Context, k Keeper, t *clients.Tracker, end time.Duration) (spent time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, censusLimit)
	defer cancel()
	for rest := searchEvery; k.Clock()+rest < end && sleep.For(ctx, rest); {
		began := k.Clock()
		c, err := k.Census(ctx, false)
		isOver := err != nil || t.Catch(c.Sessions)
		took := k.Clock() - began
		if spent += took; isOver {
			break
		}
		rest = max(searchEvery, searchRest*took)
	}
	return spent
}

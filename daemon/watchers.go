package daemon

import (
	"context"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/substance"
)

// watchers are the callers of [Daemon.Watch].
type watchers struct {
	pokes map[chan struct{}]bool // belongs to the loop
	// turn is held by the one watcher that fetches a status. A thousand at once would fill the inbox
	// and delay the beats.
	turn chan struct{}
}

func newWatchers() *watchers {
	return &watchers{pokes: map[chan struct{}]bool{}, turn: make(chan struct{}, 1)}
}

// wake makes each watcher fetch the status again. It never blocks.
func (w *watchers) wake() {
	for one := range w.pokes {
		select {
		case one <- struct{}{}:
		default:
		}
	}
}

// maxWatchRest bounds the pause after a watcher's turn. The pause keeps all watchers together to
// about a quarter of a processor, which the daemon takes at real-time priority.
const maxWatchRest = 25 * time.Millisecond

// watch serves one watcher, on that watcher's goroutine.
func (w *watchers) watch(ctx context.Context, m *mailbox.Mailbox, fetch func(context.Context) (api.Status, error), each func(api.Status) error) error {
	poke := make(chan struct{}, 1)
	defer m.Post(func(time.Duration) { delete(w.pokes, poke) })
	m.Post(func(time.Duration) { w.pokes[poke] = true })
	for last := ""; ; {
		select {
		case w.turn <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		began := time.Now()
		s, err := fetch(ctx)
		key := substance.Of(s)
		time.AfterFunc(min(3*time.Since(began), maxWatchRest), func() { <-w.turn })
		if err != nil {
			return err
		}
		if key != last {
			last = key
			if err := each(s); err != nil {
				return err
			}
		}
		select {
		case <-poke:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-m.Context().Done():
			return mailbox.ErrStopped
		}
	}
}

package page

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/text/printable"
)

const (
	// fresh is how long an answer is good for: whoever asks, and how often, a holder makes ten a second at most.
	fresh = 100 * time.Millisecond
	// patience is how long the daemon's loop may take, which answers within milliseconds.
	patience = 2 * time.Second
)

// latest is a node's status, shared by all who ask.
type latest struct {
	name string
	node Node

	mu   sync.Mutex
	at   time.Time
	now  api.Status
	err  error
	html []byte // of now; made when it is asked for
}

func (l *latest) status() (api.Status, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refresh()
	return l.now, l.err
}

func (l *latest) page() ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refresh()
	if l.html == nil {
		v := newView(printable.Copy(l.now), l.at)
		if l.err != nil {
			v = view{Status: api.Status{Node: l.name}, Now: l.at, Silent: l.err.Error()}
		}
		l.html = render(v)
	}
	return l.html, l.err
}

func (l *latest) refresh() {
	if !l.at.IsZero() && time.Since(l.at) < fresh {
		return
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), patience, errors.New("timed out"))
	defer cancel()
	l.now, l.err = l.node.Status(ctx)
	l.at, l.html = time.Now(), nil
}

package drift

import (
	"context"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// Listing all settings is the most expensive query of an idle node.
	askEvery  = 10 * time.Second
	askSoon   = 4 * time.Second // after a failure
	askWithin = 3 * time.Second
	// keepFor is how long an answer counts. A server that restarts keeps its warnings meanwhile.
	keepFor = 40 * time.Second
)

// Watcher asks the servers of a group for their settings, in the background.
type Watcher struct {
	Group string
	Self  string
	Peers []string
	// Ask returns the settings of a node's server, also for Self.
	Ask func(ctx context.Context, node string) ([]database.Setting, error)

	mu      sync.Mutex
	answers map[string]answer // by node
}

type answer struct {
	at       time.Time
	settings []database.Setting
}

// Run asks until ctx ends. A node that doesn't answer is no error: its server may be down, which
// the status reports anyway, or its program may be too old.
func (w *Watcher) Run(ctx context.Context) {
	var all sync.WaitGroup
	for _, node := range append([]string{w.Self}, w.Peers...) {
		all.Go(func() {
			for ctx.Err() == nil {
				pause := askEvery
				if !w.refresh(ctx, node) {
					pause = askSoon
				}
				sleep.For(ctx, pause)
			}
		})
	}
	all.Wait()
}

func (w *Watcher) refresh(ctx context.Context, node string) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	settings, err := w.Ask(ctx, node)
	if err != nil {
		return false
	}
	fresh := answer{time.Now(), settings}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.answers == nil {
		w.answers = map[string]answer{}
	}
	w.answers[node] = fresh
	return true
}

// Problems are the warnings that follow from the latest answers. It never waits for a server.
func (w *Watcher) Problems() []dbstate.Problem {
	var peers []Server
	for _, node := range w.Peers {
		peers = append(peers, w.latest(node))
	}
	return Problems(w.Group, w.latest(w.Self), peers)
}

func (w *Watcher) latest(node string) Server {
	w.mu.Lock()
	a := w.answers[node]
	w.mu.Unlock()
	if time.Since(a.at) > keepFor {
		return Server{Node: node}
	}
	return Server{node, a.settings}
}

package database

import (
	"context"
	"crypto/rand"
	"time"
)

// GapMarker is a [Server] whose log can leave writes out. A backup from before such a gap would
// follow the log without an error, and lack them. So the data themselves record the last gap.
type GapMarker interface {
	// MarkGap records that a gap lasts until now. Each gap has a name of its own. It may run beside
	// any step, and waits for no replica.
	MarkGap(ctx context.Context, name string) error
}

// gapMark is a gap that the writer's data have yet to record. The keeper's lock guards it.
type gapMark struct {
	name string // "" without one
	seen bool   // since the last record began
}

func (m *gapMark) note() {
	if m.seen = true; m.name == "" {
		m.name = rand.Text()
	}
}

// losesHistory reports whether this node's log may no longer tell a backup's history from its own:
// nobody watches it, or an operator named data that no other copy goes on from.
func (g Standing) losesHistory() bool {
	named := g.Data.Epoch == 0 && g.Data.Distrusts > 1 && !g.Data.TrustsReplica() // db init counts one
	return g.Data.Writer == g.Self && (named || g.Data.IsDetached())
}

// markGaps records a gap while it lasts, and once after its end.
func (k *Keeper) markGaps(ctx context.Context, server GapMarker) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(lookEvery / 2):
		}
		k.mu.Lock()
		mark, due := k.gap, k.gap.name != "" && k.writes() && k.report.Writable
		lasts := k.missed != ""
		k.gap.seen = k.gap.seen && !due
		k.mu.Unlock()
		if !due {
			continue
		}
		brief, cancel := context.WithTimeout(ctx, chorePause)
		err := server.MarkGap(brief, mark.name)
		cancel()
		k.mu.Lock()
		if err == nil && !lasts && !mark.seen && !k.gap.seen {
			k.gap = gapMark{}
		}
		k.mu.Unlock()
	}
}

package database

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// rewindSource is a primary from which a third member's rewind reads while feeds says so.
type rewindSource struct {
	mover
	feeds func() bool
}

func (s rewindSource) FeedsRewind(context.Context) (bool, error) { return s.feeds(), nil }

// newRewindSource calls feeds with the time since the switchover began, and whether it has drained the server.
func newRewindSource(t *testing.T, feeds func(since time.Duration, drained bool) bool) *cluster {
	var b *cluster
	var began time.Time
	b = newClusterAs(t, 5*time.Second, writable, serving, func(p *seeder) Driver {
		return rewindSource{mover{p, false}, func() bool {
			b.tape.mu.Lock()
			defer b.tape.mu.Unlock()
			return feeds(time.Since(began), slices.Contains(b.tape.lines, "server: drain"))
		}}
	})
	b.standbySays(ready, func(g *dbstate.GroupState) {
		g.Members = append(g.Members, dbstate.Member{Peer: former.Peer, Alive: true})
	})
	b.after(1100 * time.Millisecond)
	began = time.Now()
	return b
}

func TestASwitchoverSpoilsNoRewind(t *testing.T) {
	const limit = 10 * time.Second
	moved := []string{"server: flush", "server: drain", "server: demote patient=true"}
	for name, row := range map[string]struct {
		feeds   func(since time.Duration, drained bool) bool
		leaves  bool
		did     []string
		waits   time.Duration
		refused bool
	}{
		"a short rewind is awaited": {
			feeds: func(since time.Duration, _ bool) bool { return since < limit/2 }, did: moved, waits: limit / 2,
		},
		"a long one refuses it before clients notice": {
			feeds: func(time.Duration, bool) bool { return true }, waits: limit, refused: true,
		},
		"one that begins during the drain undoes that": {
			feeds: func(_ time.Duration, drained bool) bool { return drained }, refused: true,
			did: []string{"server: flush", "server: drain", "server: undo-demote"},
		},
		"a daemon that ends waits, and then goes on": {
			feeds: func(time.Duration, bool) bool { return true }, leaves: true, did: moved, waits: limit,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, began := newRewindSource(t, row.feeds), time.Now()
				var err error
				if row.leaves {
					err = b.Leave(t.Context(), limit)
				} else {
					err = b.Demote(t.Context(), limit, true)
				}
				if row.refused != (errors.Is(err, ErrKept) && strings.Contains(err.Error(), "rewind of db3")) {
					t.Errorf("the switchover ended with %v", err)
				}
				if took := time.Since(began); took < row.waits || took > row.waits+2*time.Second {
					t.Errorf("it took %v, want %v", took, row.waits)
				}
				want(t, b.after(0), row.did...)
			})
		})
	}
}

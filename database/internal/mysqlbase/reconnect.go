package mysqlbase

import (
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// A change of a replica's settings starts a new incarnation, because it may discard the relay log. The
// standby then loses its place. A change that is known to lose nothing keeps the old incarnation's name.

const (
	// runIDNote is a file in the data directory: an incarnation, and the earlier one that it continues.
	runIDNote = "solevip.life"
	// reconnectTime is how long checks repeat the last result during such a change.
	reconnectTime = 3 * time.Second
)

type reconnection struct {
	mu         sync.Mutex
	began      time.Time // zero unless one is under way
	count      int       // of the beginnings and ends
	last       dbstate.State
	loaded     bool
	runID, was string // as in the note
}

// Reconnect runs a change of a replica in the incarnation before. The change returns the incarnation
// after it, or "" unless it has kept every transaction that the replica had received.
func (h *Host) Reconnect(before string, change func() (after string, err error)) error {
	r, was := &h.reconnection, h.RunID(before)
	mark := func(began time.Time) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.began, r.count = began, r.count+1
	}
	mark(time.Now())
	defer mark(time.Time{})
	after, err := change()
	if err != nil || after == "" {
		return err
	}
	if err := confine.WriteNote(filepath.Join(h.o.Data, runIDNote), []byte(after+" "+was)); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runID, r.was = after, was
	return nil
}

// RunID is the name under which an incarnation is reported.
func (h *Host) RunID(incarnation string) string {
	r := &h.reconnection
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.loaded {
		text, _ := local.ReadNote(filepath.Join(h.o.Data, runIDNote)) // without it the standby is added again
		r.runID, r.was, _ = strings.Cut(string(text), " ")
		r.loaded = true
	}
	if incarnation == r.runID && r.was != "" {
		return r.was
	}
	return incarnation
}

// Observe runs a check. If that overlaps [Host.Reconnect], and finds the same process, it returns the
// last result instead of one with stopped threads.
func (h *Host) Observe(check func() dbstate.State) dbstate.State {
	r := &h.reconnection
	r.mu.Lock()
	count, began := r.count, r.began
	r.mu.Unlock()
	state := check()
	state.RunID = h.RunID(state.RunID)
	r.mu.Lock()
	defer r.mu.Unlock()
	overlaps := r.count != count || time.Since(began) < reconnectTime
	if overlaps && state.Up && !state.Writable && r.last.Up && r.last.Started == state.Started {
		return r.last
	}
	r.last = state
	return state
}

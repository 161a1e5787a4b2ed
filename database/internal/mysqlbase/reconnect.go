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

// A change of a replica's settings gives it a new run ID, because the change may discard the relay
// log. The standby then loses its role. After a change that is known to lose nothing, the replica
// keeps reporting its previous run ID.

const (
	// runIDNote is a file in the data directory. It has a run ID, and the earlier one that is
	// reported in its place.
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

// Reconnect changes a replica whose run ID is before. The change returns the new run ID, or ""
// unless it has kept every transaction that the replica had received.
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

// RunID returns the run ID to report in place of the server's actual one. They differ after a
// [Host.Reconnect] that lost nothing.
func (h *Host) RunID(actual string) string {
	r := &h.reconnection
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.loaded {
		text, _ := local.ReadNote(filepath.Join(h.o.Data, runIDNote)) // without it the standby is added again
		r.runID, r.was, _ = strings.Cut(string(text), " ")
		r.loaded = true
	}
	if actual == r.runID && r.was != "" {
		return r.was
	}
	return actual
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

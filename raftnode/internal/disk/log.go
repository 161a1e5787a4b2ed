package disk

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// cachedEntries is how many of the newest entries stay in memory.
const cachedEntries = 512

// Log is the log store that Raft uses. It caches copies of the newest entries. A leader's original
// entry is a field of the future that receives the outcomes. Caching the original would keep all
// their records alive, and every garbage collection would scan them.
//
// Log also hides the entries that a leader's snapshot has replaced. Raft keeps them although some
// may never have been agreed, and would replicate them as the leader (hashicorp/raft issue 697).
type Log struct {
	*raft.LogCache
	// replaced is the newest snapshot whose last entry is not in the log. It is never nil.
	replaced atomic.Pointer[End]
}

// NewLog returns a log on top of a store. A compaction stops early when ctx ends.
func NewLog(ctx context.Context, store raft.LogStore) (*Log, error) {
	cache, err := raft.NewLogCache(cachedEntries, &compactor{LogStore: store, ctx: ctx})
	c := &Log{LogCache: cache}
	c.replaced.Store(&End{})
	return c, err
}

// StoreLogs implements raft.LogStore.
func (c *Log) StoreLogs(entries []*raft.Log) error {
	copies := make([]*raft.Log, len(entries))
	for i, e := range entries {
		copies[i] = new(*e)
	}
	return c.LogCache.StoreLogs(copies)
}

// GetLog implements raft.LogStore.
func (c *Log) GetLog(index uint64, l *raft.Log) error {
	if index <= c.replaced.Load().Index {
		return raft.ErrLogNotFound
	}
	return c.LogCache.GetLog(index, l)
}

// hideReplaced hides the log up to each snapshot whose last entry the log doesn't have.
func (c *Log) hideReplaced(snapshots []*raft.SnapshotMeta) {
	for _, s := range snapshots {
		var l raft.Log
		if s.Index > c.replaced.Load().Index && (c.GetLog(s.Index, &l) != nil || l.Term != s.Term) {
			c.replaced.Store(&End{s.Term, s.Index})
		}
	}
}

// AcceptAfterSnapshot turns off Raft's check of an append's previous entry, if a leader's snapshot
// ends with that entry. Once other entries follow it, Raft looks for it only in the log. Raft would
// then refuse a repeated append, receive the snapshot again, and never catch up.
func (c *Log) AcceptAfterSnapshot(req *raft.AppendEntriesRequest) {
	if *c.replaced.Load() == (End{req.PrevLogTerm, req.PrevLogEntry}) {
		req.PrevLogTerm, req.PrevLogEntry = 0, 0
	}
}

// TrackRestores wraps a state machine, so that the log learns of each snapshot that is restored.
// Raft restores one at the start, and when a leader sends one.
func (c *Log) TrackRestores(machine raft.FSM, snaps raft.SnapshotStore) raft.FSM {
	return restorer{machine, c, snaps}
}

type restorer struct {
	raft.FSM
	logs  *Log
	snaps raft.SnapshotStore
}

// Restore implements raft.FSM. It hides entries only after a success, because Raft needs to apply
// them after a failure.
func (r restorer) Restore(from io.ReadCloser) error {
	snapshots, err := r.snaps.List()
	if err != nil {
		return fmt.Errorf("ledger snapshots: %w", err)
	}
	if err := r.FSM.Restore(from); err != nil {
		return err
	}
	r.logs.hideReplaced(snapshots)
	return nil
}

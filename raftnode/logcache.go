package raftnode

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// entryCache is Raft's cache of the newest entries, with copies of them. The leader's own entry is
// a field of the future that gets the outcomes. To keep it would keep every record that it made,
// and each collection of garbage would have to go through those.
//
// It also hides the entries that a leader's snapshot has replaced. Raft keeps them, though some may
// never have been agreed, and as the leader it would send them on (hashicorp/raft issue 697).
type entryCache struct {
	*raft.LogCache
	replaced atomic.Pointer[end] // the newest snapshot whose last entry is not in the log; never nil
}

func newEntryCache(disk raft.LogStore) (*entryCache, error) {
	cache, err := raft.NewLogCache(logCache, disk)
	c := &entryCache{LogCache: cache}
	c.replaced.Store(&end{})
	return c, err
}

// StoreLogs implements raft.LogStore.
func (c *entryCache) StoreLogs(entries []*raft.Log) error {
	copies := make([]*raft.Log, len(entries))
	for i, e := range entries {
		copies[i] = new(*e)
	}
	return c.LogCache.StoreLogs(copies)
}

// GetLog implements raft.LogStore.
func (c *entryCache) GetLog(index uint64, l *raft.Log) error {
	if index <= c.replaced.Load().Index {
		return raft.ErrLogNotFound
	}
	return c.LogCache.GetLog(index, l)
}

// hideReplaced hides the log up to each snapshot that doesn't end with one of its entries.
func (c *entryCache) hideReplaced(snapshots []*raft.SnapshotMeta) {
	for _, s := range snapshots {
		var l raft.Log
		if s.Index > c.replaced.Load().Index && (c.GetLog(s.Index, &l) != nil || l.Term != s.Term) {
			c.replaced.Store(&end{s.Term, s.Index})
		}
	}
}

// acceptAfterSnapshot spares an append Raft's check of the previous entry, if a leader's snapshot
// ends with that entry. Raft looks for it in the log, unless nothing follows it. So it would refuse
// an append that is sent twice, be sent the snapshot again, and never follow.
func (c *entryCache) acceptAfterSnapshot(req *raft.AppendEntriesRequest) {
	if *c.replaced.Load() == (end{req.PrevLogTerm, req.PrevLogEntry}) {
		req.PrevLogTerm, req.PrevLogEntry = 0, 0
	}
}

// restorer is the state machine as Raft gets it. Raft restores it at the start, and from a leader's
// snapshot.
type restorer struct {
	*machine
	logs  *entryCache
	snaps raft.SnapshotStore
}

// Restore implements raft.FSM. Entries are hidden only after a success, because Raft applies them
// otherwise.
func (r restorer) Restore(from io.ReadCloser) error {
	snapshots, err := r.snaps.List()
	if err != nil {
		return fmt.Errorf("ledger snapshots: %w", err)
	}
	if err := r.machine.Restore(from); err != nil {
		return err
	}
	r.logs.hideReplaced(snapshots)
	return nil
}

package raftnode

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
)

// compactor drops the beginning of the log in parts. The store has one writer, and needs a third of a
// second to drop some minutes of the beats of thousands of guests. No beat would be agreed meanwhile.
type compactor struct {
	raft.LogStore
	life context.Context // the node's

	entries, bytes atomic.Uint64 // appended since the last compaction
}

// A part has about partBytes. If an append had to wait for it, the pause after it is
// pausePerPart times as long as the part took.
const partBytes, pausePerPart = 2 << 20, 4

// StoreLog implements raft.LogStore.
func (c *compactor) StoreLog(entry *raft.Log) error { return c.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (c *compactor) StoreLogs(entries []*raft.Log) error {
	for _, e := range entries {
		c.entries.Add(1)
		c.bytes.Add(uint64(len(e.Data)))
	}
	return c.LogStore.StoreLogs(entries)
}

// DeleteRange implements raft.LogStore. The oldest part goes first, so the log never has a gap, and
// a node that closes may leave the rest to its next compaction.
func (c *compactor) DeleteRange(from, to uint64) error {
	if last, err := c.LastIndex(); err != nil || to >= last { // a leader replaces the end: all or nothing
		return c.LogStore.DeleteRange(from, to)
	}
	part := to - from + 1
	if entries, bytes := c.entries.Swap(0), c.bytes.Swap(0); bytes > partBytes {
		part = max(1, entries*partBytes/bytes)
	}
	for c.life.Err() == nil {
		begun, appended := time.Now(), c.entries.Load()
		if err := c.LogStore.DeleteRange(from, min(from+part-1, to)); err != nil {
			return err
		}
		first, err := c.FirstIndex() // a snapshot from the leader leaves a hole, which may be days long
		if from = max(from+part, first); err != nil || from > to {
			return err
		}
		if c.entries.Load() > appended { // never when Raft's own goroutine waits here
			wire.Pause(c.life, nil, pausePerPart*time.Since(begun))
		}
	}
	return nil
}

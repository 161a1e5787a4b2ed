package disk

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
)

// compactor drops the beginning of the log in parts. The store has one writer, and needs a third of
// a second to drop a few minutes of beats from thousands of tenant nodes. No beat could be agreed
// in that time.
type compactor struct {
	raft.LogStore
	ctx context.Context // ends when the node closes

	entries, bytes atomic.Uint64 // appended since the last compaction
}

// A part has about partBytes. If an append had to wait for a part, the compactor pauses for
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

// DeleteRange implements raft.LogStore. It drops the oldest part first, so the log never has a gap.
// A node that closes can therefore leave the rest to its next compaction.
func (c *compactor) DeleteRange(from, to uint64) error {
	// When a leader replaces the end of the log, the deletion must be atomic.
	if last, err := c.LastIndex(); err != nil || to >= last {
		return c.LogStore.DeleteRange(from, to)
	}
	part := to - from + 1
	if entries, bytes := c.entries.Swap(0), c.bytes.Swap(0); bytes > partBytes {
		part = max(1, entries*partBytes/bytes)
	}
	for c.ctx.Err() == nil {
		begun, appended := time.Now(), c.entries.Load()
		if err := c.LogStore.DeleteRange(from, min(from+part-1, to)); err != nil {
			return err
		}
		// A snapshot from the leader leaves a hole, which may span days of entries.
		first, err := c.FirstIndex()
		if from = max(from+part, first); err != nil || from > to {
			return err
		}
		// The count can't grow if Raft's main loop is the caller, so that loop never pauses.
		if c.entries.Load() > appended {
			wire.Pause(c.ctx, nil, pausePerPart*time.Since(begun))
		}
	}
	return nil
}

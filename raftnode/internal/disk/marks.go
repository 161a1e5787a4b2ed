package disk

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

const (
	encodeEvery = time.Second // how often the marks go into the log
	restoredFor = time.Hour   // how long the status reports a restored disk
)

// Marks record, for each voter's disk, the index up to which it has acknowledged the log.
//
// Raft trusts every disk. If one is restored from an older copy, Raft silently resends the missing
// entries. Until then it counts that disk's vote, even for a candidate that lacks entries which the
// disk had acknowledged. A log that ends before its mark reveals such a disk.
//
// Once a second the leader attaches its marks to an entry that it writes anyway, so they reach
// every voter's disk. Only committed entries count, because Raft may truncate later ones. The marks
// travel in raft.Log.Extensions, which older releases store, replicate and ignore.
type Marks struct {
	mu       sync.Mutex
	has      map[string]uint64    // by server id
	encoded  time.Time            // when the marks last went into the log
	restored map[string]time.Time // by node: when its restored disk was noticed
}

// extension is the format of the marks in an entry.
type extension struct {
	Has map[string]uint64 `json:"has"`
}

// NewMarks returns marks that know no disk yet.
func NewMarks() *Marks { return &Marks{has: map[string]uint64{}, restored: map[string]time.Time{}} }

// Of returns the mark of a disk, or 0.
func (m *Marks) Of(id raft.ServerID) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.has[string(id)]
}

// All returns a copy of the marks, by server id.
func (m *Marks) All() map[string]uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.has)
}

// Raise records that a disk has the committed log up to an index. A mark never decreases.
func (m *Marks) Raise(id string, index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.has[id] = max(m.has[id], index)
}

// NoteRestored records, for the status, how long ago a node's disk was found to be restored. The
// nodes pass these reports on to each other.
func (m *Marks) NoteRestored(node string, ago time.Duration) {
	at := time.Now().Add(-ago)
	m.mu.Lock()
	defer m.mu.Unlock()
	// Reports within a minute are the same event, because passing them on takes time.
	if ago < restoredFor && at.After(m.restored[node].Add(time.Minute)) {
		m.restored[node] = at
	}
}

// Restored returns the nodes whose disk was restored recently, and how long ago that was noticed.
func (m *Marks) Restored() map[string]time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := map[string]time.Duration{}
	for node, at := range m.restored {
		if ago := time.Since(at); ago < restoredFor {
			out[node] = ago
		}
	}
	return out
}

// Extension returns the marks for the leader's next entry, or nil if they are not due.
func (m *Marks) Extension(r *raft.Raft, self raft.ServerID) []byte {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.encoded) < encodeEvery {
		return nil
	}
	m.encoded = now
	m.has[string(self)] = max(m.has[string(self)], r.CommitIndex())
	servers := raftconf.Servers(r)
	maps.DeleteFunc(m.has, func(id string, _ uint64) bool {
		return !slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
	})
	b, err := json.Marshal(extension{Has: m.has})
	if err != nil {
		return nil // a map of numbers can always be encoded
	}
	return b
}

// Learn takes the marks of an entry, and reports whether it has any. They are true even if the
// entry is never committed.
func (m *Marks) Learn(l *raft.Log) bool {
	var n extension
	if len(l.Extensions) == 0 || json.Unmarshal(l.Extensions, &n) != nil || n.Has == nil {
		return false
	}
	for id, index := range n.Has {
		m.Raise(id, index)
	}
	return true
}

// Load learns the newest marks in a log.
func (m *Marks) Load(logs raft.LogStore) error {
	first, err := logs.FirstIndex()
	if err != nil {
		return err
	}
	last, err := logs.LastIndex()
	if err != nil {
		return err
	}
	for i := last; i >= first && i > 0 && last-i < TrailingEntries; i-- {
		var l raft.Log
		err := logs.GetLog(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			continue // a snapshot from the leader leaves a gap in the log
		}
		if err != nil {
			return err
		}
		if m.Learn(&l) {
			return nil
		}
	}
	return nil
}

package raftnode

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// What each voter's disk is known to have.
//
// Raft believes a disk. When one was put back to an older copy, Raft gives it again what it lacks,
// without a word, and until then counts its vote, also for a candidate that lacks what this very
// disk had agreed to.
//
// So the leader notes how far each disk has acknowledged the log, and puts its notes into the log
// once a second, beside an entry that is written anyway. That way they are on every voter's disk.
// Only committed entries count: whatever comes after them may lawfully be cut off again. The notes
// are in raft.Log.Extensions; releases that don't know them store them, pass them on, and ignore
// them.

// noteEvery is how often the notes go into the log.
const noteEvery = time.Second

// marks are the notes that a node has, by server id: the index up to which that disk has the log
// for certain.
type marks struct {
	mu    sync.Mutex
	has   map[string]uint64
	noted time.Time
	back  map[string]time.Time // nodes whose disk was put back, and when that was noticed: for people
}

// note is what the log carries.
type note struct {
	Has map[string]uint64 `json:"has"`
}

func newMarks() *marks { return &marks{has: map[string]uint64{}, back: map[string]time.Time{}} }

func (m *marks) of(id raft.ServerID) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.has[string(id)]
}

func (m *marks) all() map[string]uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.has)
}

// raise notes that a disk has the log up to an index. A mark never sinks.
func (m *marks) raise(id string, index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.has[id] = max(m.has[id], index)
}

// restoredFor is for how long status says that a disk was put back.
const restoredFor = time.Hour

// restored notes that a node's disk was found to be put back so long ago. The nodes pass that on to
// each other.
func (m *marks) restored(node string, ago time.Duration) {
	at := time.Now().Add(-ago)
	m.mu.Lock()
	defer m.mu.Unlock()
	if ago < restoredFor && at.After(m.back[node].Add(time.Minute)) { // a minute: it took a while to get here
		m.back[node] = at
	}
}

// lately are the nodes whose disk was put back, and how long ago.
func (m *marks) lately() map[string]time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := map[string]time.Duration{}
	for node, at := range m.back {
		if ago := time.Since(at); ago < restoredFor {
			out[node] = ago
		}
	}
	return out
}

// acknowledged takes a disk's answer to an append. What the request calls committed is so for ever,
// and a disk that accepts the request has the same log as the leader up to the request's last
// entry.
func (m *marks) acknowledged(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if at := agreed(req); resp.Success && at > 0 {
		m.raise(string(id), at)
	}
}

// agreed is how far a disk that accepts a request has what is committed.
func agreed(req *raft.AppendEntriesRequest) uint64 { return min(lastIndex(req), req.LeaderCommitIndex) }

// lastIndex is how far a disk that accepts a request has the leader's log.
func lastIndex(req *raft.AppendEntriesRequest) uint64 {
	if n := len(req.Entries); n > 0 {
		return req.Entries[n-1].Index
	}
	return req.PrevLogEntry
}

// note is what the leader's next entry is to carry; nil when that isn't due.
func (m *marks) note(r *raft.Raft, self raft.ServerID) []byte {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.noted) < noteEvery {
		return nil
	}
	m.noted = now
	m.has[string(self)] = max(m.has[string(self)], r.CommitIndex())
	servers := r.GetConfiguration().Configuration().Servers
	maps.DeleteFunc(m.has, func(id string, _ uint64) bool {
		return !slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
	})
	b, err := json.Marshal(note{Has: m.has})
	if err != nil {
		return nil // can't be: it is a map of numbers
	}
	return b
}

// learn takes the notes of an entry. A note is true whatever becomes of the entry.
func (m *marks) learn(l *raft.Log) bool {
	var n note
	if len(l.Extensions) == 0 || json.Unmarshal(l.Extensions, &n) != nil || n.Has == nil {
		return false
	}
	for id, index := range n.Has {
		m.raise(id, index)
	}
	return true
}

// recall finds the newest notes on a disk.
func (m *marks) recall(logs raft.LogStore) error {
	first, err := logs.FirstIndex()
	if err != nil {
		return err
	}
	last, err := logs.LastIndex()
	if err != nil {
		return err
	}
	for i := last; i >= first && i > 0 && last-i < trailingEntries; i-- {
		var l raft.Log
		err := logs.GetLog(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			continue // a snapshot from the leader leaves a gap in the log
		}
		if err != nil {
			return err
		}
		if m.learn(&l) {
			return nil
		}
	}
	return nil
}

package disk

import (
	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/raftnode/rafttrace"
)

// traced passes the writes of a store through a simulation.
type traced struct {
	Storage
	trace *rafttrace.Trace
	raft  func() *raft.Raft
}

// Trace returns s with all writes passing through t. The function current returns the node's Raft,
// or nil before that has started.
func Trace(s Storage, t *rafttrace.Trace, current func() *raft.Raft) Storage {
	return traced{s, t, current}
}

// StoreLog implements raft.LogStore.
func (t traced) StoreLog(l *raft.Log) error { return t.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (t traced) StoreLogs(ls []*raft.Log) error {
	if r := t.raft(); r != nil && r.State() == raft.Leader && len(ls) > 0 {
		t.trace.Leads(ls[0].Term)
	}
	return t.trace.Write(func() error { return t.Storage.StoreLogs(ls) })
}

// DeleteRange implements raft.LogStore.
func (t traced) DeleteRange(from, to uint64) error {
	return t.trace.Write(func() error { return t.Storage.DeleteRange(from, to) })
}

// Set implements raft.StableStore.
func (t traced) Set(key, value []byte) error {
	return t.trace.Write(func() error { return t.Storage.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (t traced) SetUint64(key []byte, value uint64) error {
	return t.trace.Write(func() error { return t.Storage.SetUint64(key, value) })
}

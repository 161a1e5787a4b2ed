package raftnode

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/internal/rafttrace"
)

// traced is a disk whose writes go through a simulation.
type traced struct {
	storage
	trace *rafttrace.Trace
	raft  func() *raft.Raft
}

// traceDisk puts the context's trace, if it has one, between the watchdog and the disk.
func (n *Node) traceDisk(ctx context.Context) {
	if t := rafttrace.From(ctx); t != nil {
		t.Opened(n.store.bolt)
		n.guard.storage = traced{n.guard.storage, t, n.currentRaft}
	}
}

// StoreLog implements raft.LogStore.
func (t traced) StoreLog(l *raft.Log) error { return t.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (t traced) StoreLogs(ls []*raft.Log) error {
	if r := t.raft(); r != nil && r.State() == raft.Leader && len(ls) > 0 {
		t.trace.Leads(ls[0].Term)
	}
	return t.trace.Write(func() error { return t.storage.StoreLogs(ls) })
}

// DeleteRange implements raft.LogStore.
func (t traced) DeleteRange(from, to uint64) error {
	return t.trace.Write(func() error { return t.storage.DeleteRange(from, to) })
}

// Set implements raft.StableStore.
func (t traced) Set(key, value []byte) error {
	return t.trace.Write(func() error { return t.storage.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (t traced) SetUint64(key []byte, value uint64) error {
	return t.trace.Write(func() error { return t.storage.SetUint64(key, value) })
}

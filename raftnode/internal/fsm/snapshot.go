package fsm

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode/internal/proposal"
)

// snapshot is the format of a snapshot on the disk. It has the record of every cluster.
type snapshot struct {
	Format int                       `json:"format"`
	Spaces map[string]arbiter.Record `json:"spaces"`
}

const snapshotFormat = 2

// SnapshotOf returns a snapshot with r as the record of the node's own cluster, and no tenants.
func SnapshotOf(r arbiter.Record) raft.FSMSnapshot {
	return snapshot{Format: snapshotFormat, Spaces: map[string]arbiter.Record{proposal.Own: r}}
}

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(to raft.SnapshotSink) error {
	if err := json.NewEncoder(to).Encode(s); err != nil {
		return errors.Join(fmt.Errorf("snapshot of the ledger: %w", err), to.Cancel())
	}
	return to.Close()
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}

// Snapshot implements raft.FSM. Records are immutable, so it needs no deep copy.
func (m *Machine) Snapshot() (raft.FSMSnapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.broken != nil {
		return nil, m.broken
	}
	// An imported ledger treats any later snapshot as proof that a command was agreed.
	if !m.applied.Load() {
		return nil, raft.ErrNothingNewToSnapshot
	}
	snap := snapshot{Format: snapshotFormat, Spaces: map[string]arbiter.Record{}}
	for name, s := range m.ledgers {
		if s.record.Index > 0 {
			snap.Spaces[name] = s.record
		}
	}
	return snap, nil
}

// Restore implements raft.FSM.
func (m *Machine) Restore(from io.ReadCloser) error {
	defer from.Close()
	b, err := io.ReadAll(from)
	if err != nil {
		return fmt.Errorf("snapshot of the ledger: %w", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var newer snapshot
	if err := json.Unmarshal(b, &newer); err == nil {
		if err := newer.Spaces[proposal.Own].KnownTo(m.opt.Node, m.opt.Version); err != nil {
			return m.stop(err)[0].Err
		}
	}
	var snap snapshot
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&snap); err != nil {
		return fmt.Errorf("snapshot of the ledger: %w", err)
	}
	if snap.Format != snapshotFormat {
		return fmt.Errorf("snapshot of the ledger has format %d; this version reads %d", snap.Format, snapshotFormat)
	}
	for name, s := range m.ledgers {
		if _, kept := snap.Spaces[name]; !kept {
			s.record = arbiter.Record{}
		}
	}
	for name, r := range snap.Spaces {
		s := m.ledger(name)
		s.record = r
		m.publish(s)
	}
	return nil
}

package disk

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

// importedPrefix begins the id of every imported ledger, so that all its nodes know of the import.
const importedPrefix = "imported-"

// importTerm is the term of an imported ledger's first snapshot. Its leaders have later terms.
const importTerm = 1

// ImportedFrom reports whether the ledger with this id was imported from the export with this seal.
// The empty seal matches every imported ledger.
func ImportedFrom(ledger, seal string) bool { return strings.HasPrefix(ledger, idPrefix(seal)) }

// idPrefix returns the beginning of an imported ledger's id. A backup has no seal.
func idPrefix(seal string) string {
	if seal == "" {
		return importedPrefix
	}
	return fmt.Sprintf("%s%.4x-", importedPrefix, sha256.Sum256([]byte(seal)))
}

// Seed is the first state of an imported ledger.
type Seed struct {
	Snapshot raft.FSMSnapshot
	Index    uint64   // the snapshot's index
	Seal     string   // the export's seal, or "" for a backup
	Invited  []string // the nodes that may join with an empty disk
}

// Import replaces the disk of a stopped node by one that begins with seed, and is its own only
// voter. It returns the path to which it moved the former disk.
func Import(dir, node, cluster string, seed Seed) (former string, err error) {
	at := filepath.Join(dir, "raft")
	if _, err := os.Stat(at); err == nil {
		// Open fails if a daemon uses the disk, or if it belongs to another node.
		held, err := Open(dir, node, cluster, slog.New(slog.DiscardHandler))
		if err == nil {
			err = held.Close()
		}
		// A damaged disk is no obstacle, because it is replaced anyway.
		if errors.Is(err, errBusy) || errors.Is(err, errForeign) {
			return "", err
		}
		former = filepath.Join(dir, "raft-before-import-"+time.Now().UTC().Format("20060102T150405.000"))
		if err := os.Rename(at, former); err != nil {
			return "", fmt.Errorf("previous ledger: %w", err)
		}
	}
	s, err := Open(dir, node, cluster, slog.New(slog.DiscardHandler))
	if err != nil {
		return former, err
	}
	return former, errors.Join(s.writeSeed(seed), s.Close())
}

// writeSeed writes the first snapshot. The ledger's id comes last, and marks the import as
// complete.
func (s *Store) writeSeed(seed Seed) error {
	servers := []raft.Server{raftconf.Voter(s.ID())}
	for _, name := range seed.Invited {
		servers = append(servers, raftconf.Invitation(name))
	}
	_, t := raft.NewInmemTransport(raft.ServerAddress(s.ID()))
	sink, err := s.snaps.Create(raft.SnapshotVersionMax, seed.Index, importTerm, raft.Configuration{Servers: servers}, 1, t)
	if err != nil {
		return fmt.Errorf("snapshot of the imported ledger: %w", err)
	}
	if err := seed.Snapshot.Persist(sink); err != nil {
		return err
	}
	if err := s.bolt.SetUint64([]byte("CurrentTerm"), importTerm); err != nil {
		return fmt.Errorf("term of the imported ledger: %w", err)
	}
	if err := s.SetLedger(idPrefix(seed.Seal) + strings.ToLower(rand.Text()[:16])); err != nil {
		return err
	}
	return durable.SyncDir(s.dir)
}

// HasSnapshotAfterImport reports whether a snapshot covers commands that were agreed since the
// import. The state machine takes no snapshot before it has applied a command.
func (s *Store) HasSnapshotAfterImport() bool {
	snaps, _ := s.snaps.List() // unreadable snapshots prove nothing
	return slices.ContainsFunc(snaps, func(m *raft.SnapshotMeta) bool { return m.Term > importTerm })
}

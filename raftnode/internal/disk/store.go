package disk

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/host/room"
	"github.com/solevip/solevip/raftnode/internal/logging"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

// The node keeps these keys beside Raft's own in the stable store.
var (
	keyIdentity  = []byte("solevip/disk")
	keyPledge    = []byte("solevip/pledge")    // the configuration that this disk agreed to form
	keyLedger    = []byte("solevip/ledger")    // the formed ledger's id, which never changes
	keyDiverged  = []byte("solevip/differs")   // why the next start must use an empty disk
	keyAddresses = []byte("solevip/addresses") // the address at which each node answered last
)

// These errors mean that another node owns the disk. Their text is the remedy.
var (
	errBusy    = errors.New("give each daemon its own --state-dir")
	errForeign = errors.New("give this node its own state directory")
)

const (
	// KeepSnapshots is how many snapshots stay on the disk.
	KeepSnapshots = 2
	// TrailingEntries is how many entries stay in the log after a snapshot.
	TrailingEntries = 4096

	lockWait = 200 * time.Millisecond
)

// Storage is the interface through which Raft reads and writes entries, terms and votes.
type Storage interface {
	raft.LogStore
	raft.StableStore
}

// Store is a node's disk. Raft's log and votes are in one file, and the snapshots are beside it.
//
// The disk's identity is in the same file as the votes, because they must be lost together. A node
// that kept its identity and lost its votes could vote twice in a term.
type Store struct {
	bolt     *raftboltdb.BoltStore
	snaps    raft.SnapshotStore
	gauge    *room.Gauge
	dir      string
	identity identity
}

// identity names a disk and its owner. ID is random, and is chosen once.
type identity struct {
	ID      string `json:"id"`
	Node    string `json:"node"`
	Cluster string `json:"cluster"`
}

// Open opens the node's disk under the state directory, or creates it.
func Open(state, node, cluster string, log *slog.Logger) (*Store, error) {
	dir := filepath.Join(state, "raft")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("ledger directory: %w", err)
	}
	path := filepath.Join(dir, "raft.db")
	err := checkFile(path)
	var bolt *raftboltdb.BoltStore
	if err == nil {
		bolt, err = raftboltdb.New(raftboltdb.Options{
			Path:        path,
			BoltOptions: &bbolt.Options{Timeout: lockWait, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType},
		})
	}
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("ledger directory %s: another daemon uses it: %w", dir, errBusy)
	}
	if err != nil {
		return nil, fmt.Errorf("ledger log in %s: %w", dir, err)
	}
	s := &Store{bolt: bolt, dir: dir, gauge: &room.Gauge{Dir: dir}}
	if err := s.open(node, cluster, log); err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	moved, err := s.moveIfDiverged()
	if err != nil {
		return nil, fmt.Errorf("ledger directory: %w", err)
	}
	if moved != "" {
		log.Warn("this node's copy of the ledger had diverged and was moved aside; the node rejoins with a new copy", "moved_to", moved)
		return Open(state, node, cluster, log)
	}
	return s, nil
}

func (s *Store) open(node, cluster string, log *slog.Logger) error {
	var err error
	if s.snaps, err = raft.NewFileSnapshotStoreWithLogger(s.dir, KeepSnapshots, logging.ForRaft(log)); err != nil {
		return fmt.Errorf("ledger snapshots in %s: %w", s.dir, err)
	}
	if err := s.identify(node, cluster); err != nil {
		return err
	}
	tidySnapshots(s.dir)
	return checkSnapshots(s.dir, s.bolt, s.snaps)
}

// identify reads the disk's identity, or creates one for an empty disk.
func (s *Store) identify(node, cluster string) error {
	raw, err := s.get(keyIdentity)
	if err != nil {
		return fmt.Errorf("identity of the ledger's disk: %w", err)
	}
	if raw == nil {
		used, err := raft.HasExistingState(s.bolt, s.bolt, s.snaps)
		if err != nil {
			return fmt.Errorf("ledger log in %s: %w", s.dir, err)
		}
		if used {
			return fmt.Errorf("%s holds a Raft log without an identity; it isn't this program's, or it is damaged: %s", s.dir, MoveAway)
		}
		s.identity = identity{ID: strings.ToLower(rand.Text()[:16]), Node: node, Cluster: cluster}
		raw, err = json.Marshal(s.identity)
		if err != nil {
			return err
		}
		if err := s.bolt.Set(keyIdentity, raw); err != nil {
			return fmt.Errorf("identity of the ledger's disk: %w", err)
		}
		return durable.SyncDir(s.dir)
	}
	if err := json.Unmarshal(raw, &s.identity); err != nil {
		return fmt.Errorf("identity of the ledger's disk: %w", err)
	}
	if s.identity.Node != node || s.identity.Cluster != cluster {
		return fmt.Errorf("%s belongs to node %s of cluster %s, and this is node %s of cluster %s: %w", s.dir, s.identity.Node, s.identity.Cluster, node, cluster, errForeign)
	}
	return nil
}

// MarkDiverged makes the next [Open] move this disk away and create an empty one.
func (s *Store) MarkDiverged(why string) error { return s.bolt.Set(keyDiverged, []byte(why)) }

// moveIfDiverged closes and renames a disk that is marked as diverged, and returns its new path.
func (s *Store) moveIfDiverged() (moved string, _ error) {
	what, err := s.get(keyDiverged)
	if what == nil || err != nil {
		return "", err
	}
	moved = filepath.Join(filepath.Dir(s.dir), "raft-differed-"+time.Now().UTC().Format("20060102T150405.000"))
	return moved, errors.Join(s.Close(), os.Rename(s.dir, moved))
}

// Close closes the file and releases its lock.
func (s *Store) Close() error { return s.bolt.Close() }

// ID returns this disk's server id in Raft's configuration.
func (s *Store) ID() raft.ServerID { return raftconf.ID(s.identity.Node, s.identity.ID) }

// Dir returns the Raft directory.
func (s *Store) Dir() string { return s.dir }

// Storage returns the file without any layer above it. Raft must write through a [StallMonitor].
func (s *Store) Storage() Storage { return s.bolt }

// Snapshots returns the snapshot store.
func (s *Store) Snapshots() raft.SnapshotStore { return snapshots{s.snaps, s.gauge} }

// Room returns how full the disk was a moment ago.
func (s *Store) Room() (room.Level, room.Room) { return s.gauge.Read() }

// get returns nil for a key that is not set.
func (s *Store) get(key []byte) ([]byte, error) {
	b, err := s.bolt.Get(key)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil, nil
	}
	return b, err
}

// Ledger returns the id of the formed ledger, or "" if this disk is part of none.
func (s *Store) Ledger() (string, error) {
	raw, err := s.get(keyLedger)
	if err != nil {
		return "", fmt.Errorf("ledger id: %w", err)
	}
	return string(raw), nil
}

// SetLedger records that this disk is part of a ledger.
func (s *Store) SetLedger(id string) error {
	if err := s.bolt.Set(keyLedger, []byte(id)); err != nil {
		return fmt.Errorf("ledger id: %w", err)
	}
	return nil
}

// Pledge returns the sorted server ids with which this disk agreed to form a ledger, or nil.
func (s *Store) Pledge() ([]string, error) {
	raw, err := s.get(keyPledge)
	if raw == nil || err != nil {
		return nil, err
	}
	var ids []string
	if err := json.Unmarshal(raw, &ids); err != nil {
		return nil, fmt.Errorf("initial Raft membership: %w", err)
	}
	return ids, nil
}

// SetPledge records the server ids with which this disk agrees to form a ledger.
func (s *Store) SetPledge(ids []string) error {
	raw, err := json.Marshal(ids)
	if err != nil {
		return err
	}
	if err := s.bolt.Set(keyPledge, raw); err != nil {
		return fmt.Errorf("initial Raft membership: %w", err)
	}
	return nil
}

// Addresses returns the address at which each node answered last.
func (s *Store) Addresses() (known map[string]string, _ error) {
	raw, err := s.get(keyAddresses)
	if raw != nil {
		err = json.Unmarshal(raw, &known)
	}
	return known, err
}

// SetAddresses saves the address at which each node answered last.
func (s *Store) SetAddresses(known map[string]string) error {
	raw, _ := json.Marshal(known) // a map of strings can always be encoded
	return s.bolt.Set(keyAddresses, raw)
}

// Bootstrap writes the first configuration as entry 1. All its servers vote.
func (s *Store) Bootstrap(ids []string, conf *raft.Config, t raft.Transport) error {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raftconf.Voter(raft.ServerID(id)))
	}
	err := raft.BootstrapCluster(conf, s.bolt, s.bolt, s.snaps, t, c)
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil // an earlier start has already written it
	}
	if err != nil {
		return fmt.Errorf("form the ledger: %w", err)
	}
	return nil
}

// End is the position of a log's last entry. Of two logs, the one with the greater end has every
// committed entry of the other.
type End struct{ Term, Index uint64 }

// Less compares by term, and then by index.
func (e End) Less(than End) bool {
	return e.Term < than.Term || e.Term == than.Term && e.Index < than.Index
}

// LogEnd returns the end of Raft's log, or of the snapshot that replaced it. It doesn't read the
// file, because a write that hangs in bbolt's meta page blocks all readers.
func LogEnd(r *raft.Raft) End {
	stats := r.Stats()
	number := func(key string) uint64 {
		n, _ := strconv.ParseUint(stats[key], 10, 64) // Raft has formatted it
		return n
	}
	log := End{number("last_log_term"), number("last_log_index")}
	if index := number("last_snapshot_index"); index > log.Index {
		return End{number("last_snapshot_term"), index}
	}
	return log
}

// ClusterOf returns the cluster in whose ledger a state directory has taken part, or "". It changes
// nothing, and fails while a node uses the disk.
func ClusterOf(dir string) (cluster string, err error) {
	path := filepath.Join(dir, "raft", "raft.db")
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return "", nil
	}
	if err := checkFile(path); err != nil {
		return "", err
	}
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: lockWait}})
	if err != nil {
		return "", err
	}
	s := &Store{bolt: bolt}
	defer func() { err = errors.Join(err, s.Close()) }()
	if ledger, err := s.Ledger(); err != nil || ledger == "" {
		return "", err
	}
	raw, err := s.get(keyIdentity)
	if err == nil {
		err = json.Unmarshal(raw, &s.identity)
	}
	return s.identity.Cluster, err
}

package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"slices"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// MoveAway is the remedy for a damaged disk.
const MoveAway = "move that directory away and start again; the node will be re-admitted like one with a new disk"

// checkFile visits every entry of the log's file, and returns an error if it is damaged. bbolt maps
// the file into memory and trusts it. Without this check, a truncated or overwritten file would
// crash the process at some later read.
func checkFile(path string) (err error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if found := recover(); found != nil { // the file stays open, but the node won't start
			err = fmt.Errorf("%s is damaged (%v): %s", path, found, MoveAway)
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockWait})
	if _, system := errors.AsType[*fs.PathError](err); system || errors.Is(err, bolterrors.ErrTimeout) {
		return err
	} else if err != nil {
		return fmt.Errorf("%s is damaged (%w): %s", path, err, MoveAway)
	}
	err = db.View(func(tx *bbolt.Tx) error {
		// The visit reads only the first page of a large entry, so it could miss a cut. The size is
		// read under the lock, while no other process can grow the file.
		if info, err := os.Stat(path); err == nil && info.Size() < tx.Size() {
			return fmt.Errorf("%s is damaged (it has %d of %d bytes): %s", path, info.Size(), tx.Size(), MoveAway)
		}
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(_, _ []byte) error { return nil })
		})
	})
	return errors.Join(err, db.Close())
}

// checkSnapshots refuses a log whose preceding snapshot is missing or damaged. Replaying such a log
// would produce a ledger that nobody agreed on.
func checkSnapshots(dir string, log raft.LogStore, store raft.SnapshotStore) error {
	first, err := log.FirstIndex()
	if err != nil {
		return fmt.Errorf("ledger log in %s: %w", dir, err)
	}
	snaps, err := store.List()
	if err != nil {
		return fmt.Errorf("ledger snapshots in %s: %w", dir, err)
	}
	if len(snaps) > 0 && !restorable(log, store, snaps) {
		return fmt.Errorf("the ledger's newest snapshot in %s is damaged: %s", dir, MoveAway)
	}
	covered := slices.ContainsFunc(snaps, func(m *raft.SnapshotMeta) bool { return m.Index+1 >= first })
	if first > 1 && !covered {
		return fmt.Errorf("the ledger's log in %s begins at entry %d and the snapshot before it is missing: %s", dir, first, MoveAway)
	}
	return nil
}

// restorable reports whether some snapshot can be read, and the log leads from it to the newest
// one. Raft falls back to an older snapshot, and panics if entries are missing (hashicorp/raft
// issue 85).
func restorable(log raft.LogStore, store raft.SnapshotStore, newestFirst []*raft.SnapshotMeta) bool {
	for i, m := range newestFirst {
		_, file, err := store.Open(m.ID) // Open verifies the checksum
		if err != nil {
			continue
		}
		file.Close()
		var next, last raft.Log
		newest := newestFirst[0]
		return i == 0 || m.Index == newest.Index ||
			log.GetLog(m.Index+1, &next) == nil && log.GetLog(newest.Index, &last) == nil && last.Term == newest.Term
	}
	return false
}

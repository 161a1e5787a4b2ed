package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/solevip/solevip/test/kit/need"
)

func TestOnlyAWriteBeforeTheSyncIsRepeated(t *testing.T) {
	for err, want := range map[error]bool{
		&fs.PathError{Op: "write", Err: syscall.ENOSPC}:                                         true,
		&fs.PathError{Op: "write", Err: syscall.EDQUOT}:                                         true,
		fmt.Errorf("file resize error: %s", &fs.PathError{Op: "truncate", Err: syscall.ENOSPC}): true,
		&fs.PathError{Op: "write", Err: syscall.EIO}:                                            false,
		&fs.PathError{Op: "sync", Err: syscall.ENOSPC}:                                          false,
		fmt.Errorf("file sync error: %s", syscall.ENOSPC):                                       false,
		syscall.ENOSPC: false, // of fdatasync
	} {
		if got := lacksRoom(err); got != want {
			t.Errorf("%v: %v", err, got)
		}
	}
}

// fill uses up the bytes and inodes of a small file system, and returns what frees them.
func fill(t *testing.T, dir string) (free func()) {
	junk := filepath.Join(dir, "junk")
	if err := os.Mkdir(junk, 0o700); err != nil {
		t.Fatal(err)
	}
	_ = os.WriteFile(filepath.Join(junk, "large"), make([]byte, 8<<20), 0o600) // it ends at the last byte
	for i := 0; os.WriteFile(filepath.Join(junk, fmt.Sprint(i)), nil, 0o600) == nil; i++ {
	}
	return func() { os.RemoveAll(junk) }
}

func TestALogOnAFullDiskWaitsAndStaysWhole(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=8m,nr_inodes=100"); err != nil {
		need.Missing(t, "needs the right to mount file systems: %v", err)
	}
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	entry := func(i uint64) *raft.Log {
		return &raft.Log{Index: i, Term: 1, Data: bytes.Repeat([]byte{byte(i)}, 1<<(10+2*i))}
	}
	s, err := Open(dir, "a", "orders", discard)
	if err != nil {
		t.Fatal(err)
	}
	const entries = 5 // each larger than all free pages together
	for i := uint64(1); i <= entries; i++ {
		free := fill(t, dir)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if s, err = Open(dir, "a", "orders", discard); err != nil {
			t.Fatalf("a start on a full disk: %v", err)
		}
		m := NewStallMonitor(s.Storage(), MonitorOptions{Limit: time.Millisecond, Fail: func(err error) { t.Error(err) }})
		done := make(chan error)
		go func() { done <- m.StoreLog(entry(i)) }()
		for !m.Full() {
			select {
			case err := <-done:
				t.Fatalf("the write to a full disk ended with %v", err)
			case <-time.After(time.Millisecond):
			}
		}
		if last, err := m.LastIndex(); err != nil || last != i-1 {
			t.Errorf("the log ends at %d, before entry %d is written: %v", last, i, err)
		}
		free()
		if err := <-done; err != nil || m.Full() {
			t.Fatalf("with room: %v", err)
		}
	}
	for i := uint64(1); i <= entries; i++ {
		var got raft.Log
		if err := s.Storage().GetLog(i, &got); err != nil || !bytes.Equal(got.Data, entry(i).Data) {
			t.Errorf("entry %d: %v", i, err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(filepath.Join(s.Dir(), "raft.db"), 0o600, &bbolt.Options{NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.View(func(tx *bbolt.Tx) (all error) {
		for err := range tx.Check() {
			all = errors.Join(all, err)
		}
		return all
	}); err != nil {
		t.Error(err)
	}
}

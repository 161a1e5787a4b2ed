// Package durable writes small files that must survive a power cut: whole, or not at all.
//
// It owns the order of the calls (write, fsync, rename, fsync of the directory: fsync(2), rename(2)). It
// doesn't lock: two writers of one path are the caller's to keep apart.
package durable

import (
	"errors"
	"os"
	"path/filepath"
)

// WriteFile puts b at path, readable by its owner alone. It returns once the disk has it; after an error, or
// a crash half-way, the file is the old one or the new one.
func WriteFile(path string, b []byte) error {
	next := path + ".new"
	// The directory may be another user's, who could have put a link there. O_EXCL follows none.
	if info, err := os.Lstat(next); err == nil && !info.IsDir() {
		_ = os.Remove(next) // if it stays, the next call fails
	}
	f, err := os.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(next))
	}
	if err := os.Rename(next, path); err != nil {
		return errors.Join(err, os.Remove(next))
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir makes the names in a directory durable: of files created, renamed or removed.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Package durable writes small files that must survive a power cut: whole, or not at all.
//
// It owns the order of the calls (write, fsync, rename, fsync of the directory: fsync(2), rename(2)).
// Writers of one path take turns, also those of two processes. To read a file, change it and write it
// back is the caller's to guard.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// WriteFile puts b at path, readable by its owner alone. It returns once the disk has it; after an error, or
// a crash half-way, the file is the old one or the new one.
func WriteFile(path string, b []byte) error {
	return WriteFileWith(path, b, func(*os.File) error { return nil })
}

// WriteFileWith is [WriteFile] for a file that needs another mode or owner. prepare gives it those before
// it has the name.
func WriteFileWith(path string, b []byte, prepare func(*os.File) error) error {
	next := path + ".new"
	f, err := claim(next)
	if err != nil {
		return err
	}
	defer f.Close() // ends the turn; Sync has told what Close could
	_, err = f.Write(b)
	if err = errors.Join(err, prepare(f), f.Sync()); err == nil {
		err = os.Rename(next, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(next))
	}
	return SyncDir(filepath.Dir(path))
}

// claim creates a file and locks it. Only who has the lock on the file of that name takes the name away.
// The directory may be another user's, who could have put a link there. O_EXCL follows none.
func claim(path string) (*os.File, error) {
	for {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if errors.Is(err, fs.ErrExist) {
			if err := awaitTurn(path); err != nil {
				return nil, err
			}
			continue
		}
		if err != nil {
			return nil, err
		}
		if lock(f); hasName(f, path) {
			return f, nil
		}
		_ = f.Close() // another writer took it for a leftover
	}
}

// awaitTurn waits for the writer of a file, and removes what one that crashed has left.
func awaitTurn(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.IsDir():
		return &fs.PathError{Op: "create", Path: path, Err: fs.ErrExist}
	}
	f, err := os.OpenFile(path, os.O_WRONLY|asItIs, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil { // else it is a link, or another user's
		defer f.Close()
		if lock(f); !hasName(f, path) {
			return nil
		}
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func hasName(f *os.File, path string) bool {
	open, err := f.Stat()
	named, failed := os.Lstat(path)
	return err == nil && failed == nil && os.SameFile(open, named)
}

// SyncDir makes the names in a directory durable: of files created, renamed or removed.
func SyncDir(dir string) error {
	d, err := os.Open(dir + "/.") // a pipe in its place would block
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

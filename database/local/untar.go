package local

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// copyBuffer is the size of the pieces in which a base backup is read and written. They fit a
// processor's cache, and need few system calls.
const copyBuffer = 256 << 10

// writeBehind is how much of a file is written before the disk is told to begin with it.
const writeBehind = 8 << 20

// Untar unpacks a framed tar archive among the new data, with the rights of their owner. The files
// are not durable before [Exchange.Sync].
func (e Exchange) Untar(ctx context.Context, from io.Reader) error {
	return e.untar(ctx, from, e.Fresh())
}

// UntarSpace is [Exchange.Untar] for the archive of a space.
func (e Exchange) UntarSpace(ctx context.Context, from io.Reader, s Space) error {
	if e.inside(s.Dir) != "" {
		return e.untar(ctx, from, e.Staged(s))
	}
	return e.other(s.Dir).Untar(ctx, from)
}

func (e Exchange) untar(ctx context.Context, from io.Reader, dir string) error {
	in := &Unframed{From: from}
	err := e.tree().AsUser(dir, func(root *os.Root) error {
		x := extractor{root: root, links: e.Spaces, buffer: make([]byte, copyBuffer)}
		return x.extractAll(ctx, tar.NewReader(in))
	})
	if err == nil {
		_, err = io.Copy(io.Discard, in) // fails unless the sender ended the stream
	}
	return explainUnpacking(ctx, in, err)
}

// extractor writes an archive's entries into a directory.
type extractor struct {
	root   *os.Root
	links  string // the only folder that may have symbolic links, or ""
	buffer []byte
}

func (x extractor) extractAll(ctx context.Context, archive *tar.Reader) error {
	for ctx.Err() == nil {
		entry, err := archive.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if err := x.extract(archive, entry); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (x extractor) extract(from io.Reader, entry *tar.Header) error {
	name, mode := filepath.Clean(entry.Name), fs.FileMode(entry.Mode)&0o750
	switch {
	case !filepath.IsLocal(entry.Name):
	case entry.Typeflag == tar.TypeDir:
		if err := x.root.Mkdir(name, mode|0o700); !errors.Is(err, fs.ErrExist) { // it may hold a space
			return err
		}
		return nil
	case entry.Typeflag == tar.TypeSymlink && filepath.Dir(name) == x.links:
		return x.root.Symlink(entry.Linkname, name)
	case entry.Typeflag == tar.TypeReg:
		file, err := x.root.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, mode|0o600)
		if err != nil {
			return err
		}
		return cmp.Or(x.fill(file, from, entry.Size), file.Close())
	}
	return fmt.Errorf("%q is not a valid file of a data directory", entry.Name)
}

// fill keeps the disk busy while more arrives, so that little is left for the final sync.
func (x extractor) fill(file *os.File, from io.Reader, size int64) error {
	for written, started := int64(0), int64(0); written < size; {
		n, err := io.ReadFull(from, x.buffer[:min(int64(len(x.buffer)), size-written)])
		if err == nil {
			_, err = file.Write(x.buffer[:n])
		}
		if err != nil {
			return err
		}
		if written += int64(n); written-started >= writeBehind || written == size {
			// This is only a hint. Without a flag that waits, it leaves a write error for the sync.
			_ = unix.SyncFileRange(int(file.Fd()), started, written-started, unix.SYNC_FILE_RANGE_WRITE)
			started = written
		}
	}
	return nil
}

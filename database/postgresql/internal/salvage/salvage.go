// Package salvage saves, beside the data directory, what a former primary is about to lose: the
// rows and the WAL of its extra commits, and WAL that was never archived. It does not decide what
// may be discarded, and removes nothing from the server.
package salvage

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/durable"
)

// File is a file to be saved.
type File struct {
	name  string
	size  wal.LSN // an estimate, in bytes
	write func(io.Writer) error
}

// Text returns a small file with this text.
func Text(name, text string) File {
	return File{name: name, write: func(to io.Writer) error {
		_, err := io.WriteString(to, text)
		return err
	}}
}

// CopyOf returns a copy of a WAL file of about this size. A hard link would not do, because the
// server and pg_rewind overwrite such files in place.
func CopyOf(data datadir.Dir, path string, size wal.LSN) File {
	return File{filepath.Base(path), size, func(to io.Writer) error {
		from, err := data.Owner().Open(path)
		if err != nil {
			return err
		}
		defer from.Close()
		_, err = io.Copy(to, from)
		return err
	}}
}

// Save writes a directory DATA-extra-TIME-LABEL unless one with that label exists, and returns its
// path. The directory is complete and on the disk once it has its name. It takes at most half of
// the free space, because beside a mount point that space is the system's.
func Save(ctx context.Context, data datadir.Dir, label string, files []File) (string, error) {
	prefix := local.KeptPath(string(data), "")
	dir := filepath.Dir(prefix)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(entries, func(e os.DirEntry) bool {
		return strings.HasPrefix(e.Name(), filepath.Base(prefix)) && strings.HasSuffix(e.Name(), "-"+label)
	}); i >= 0 {
		return filepath.Join(dir, entries[i].Name()), durable.SyncDir(dir)
	}
	partial := PartialDir(data)
	if err := os.RemoveAll(partial); err != nil {
		return "", err
	}
	var need uint64
	for _, f := range files {
		need += uint64(f.size)
	}
	if room, _, err := local.Free(dir); err == nil && need > room/2 {
		return "", fmt.Errorf("the disk of %s has %d MB left, and %d MB must be free", dir, room>>20, 2*need>>20+1)
	}
	if err := writeFolder(ctx, partial, files); err != nil {
		return "", errors.Join(err, os.RemoveAll(partial))
	}
	path := prefix + time.Now().UTC().Format("20060102-150405") + "-" + label
	if err := os.Rename(partial, path); err != nil {
		return "", err
	}
	return path, durable.SyncDir(dir)
}

// PartialDir returns the name that the directory of [Save] has until it is complete.
func PartialDir(data datadir.Dir) string { return filepath.Clean(string(data)) + "-solevip-keeping" }

func writeFolder(ctx context.Context, dir string, files []File) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	// The server's user may own the parent directory, and replace this one by a link.
	above, err := os.OpenRoot(filepath.Dir(dir))
	if err != nil {
		return err
	}
	defer above.Close()
	for _, f := range files {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		file, err := above.OpenFile(filepath.Join(filepath.Base(dir), f.name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		out := bufio.NewWriter(file) // it remembers a failed write
		if err := errors.Join(f.write(out), out.Flush(), file.Sync(), file.Close()); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	return durable.SyncDir(dir)
}

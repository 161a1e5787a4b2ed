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

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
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
	dir, beside := filepath.Dir(prefix), data.Owner().Beside()
	entries, err := beside.ReadDir(dir)
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(entries, func(e os.DirEntry) bool {
		return strings.HasPrefix(e.Name(), filepath.Base(prefix)) && strings.HasSuffix(e.Name(), "-"+label)
	}); i >= 0 {
		return filepath.Join(dir, entries[i].Name()), beside.Sync(dir)
	}
	partial := PartialDir(data)
	if err := beside.RemoveAll(partial); err != nil {
		return "", err
	}
	var need uint64
	for _, f := range files {
		need += uint64(f.size)
	}
	if room, _, err := local.Free(dir); err == nil && need > room/2 {
		return "", fmt.Errorf("the disk of %s has %d MB left, and %d MB must be free", dir, room>>20, 2*need>>20+1)
	}
	if err := writeFolder(ctx, beside, partial, files); err != nil {
		return "", errors.Join(err, beside.RemoveAll(partial))
	}
	path := prefix + time.Now().UTC().Format("20060102-150405") + "-" + label
	if err := beside.Rename(partial, path); err != nil {
		return "", err
	}
	return path, beside.Sync(dir)
}

// PartialDir returns the name that the directory of [Save] has until it is complete.
func PartialDir(data datadir.Dir) string { return filepath.Clean(string(data)) + "-solevip-keeping" }

func writeFolder(ctx context.Context, beside confine.Tree, dir string, files []File) error {
	if err := beside.Mkdir(dir); err != nil {
		return err
	}
	for _, f := range files {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		file, err := beside.Create(filepath.Join(dir, f.name))
		if err != nil {
			return err
		}
		out := bufio.NewWriter(file) // it remembers a failed write
		if err := errors.Join(f.write(out), out.Flush(), file.Sync(), file.Close()); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	return beside.Sync(dir)
}

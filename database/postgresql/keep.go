package postgresql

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

	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
	"github.com/solevip/solevip/durable"
)

// keptFile is a file to be kept beside the data.
type keptFile struct {
	name  string
	size  wal.LSN // about
	write func(io.Writer) error
}

// keepTail saves a tail's commits beside the data, and returns their folder: the rows, the records
// as pg_waldump lists them, and the files of the log.
func (l logs) keepTail(ctx context.Context, t *waldump.Tail) (string, error) {
	files := []keptFile{
		{"rows.txt", t.To - t.First(), func(to io.Writer) error { return l.writeRows(ctx, t, to) }},
		{"records.txt", 3 * (t.To - t.First()), func(to io.Writer) error { return l.dump(ctx, t.First(), to) }},
	}
	for _, path := range l.files(t.First()) {
		files = append(files, l.copyOf(path))
	}
	return l.s.keep(ctx, fmt.Sprintf("%X-%X", uint64(t.From), uint64(t.To)), files)
}

func (l logs) writeRows(ctx context.Context, t *waldump.Tail, to io.Writer) error {
	fmt.Fprintf(to, "# This server had committed %d transactions that the writer lacks, from %s to %s on timeline %d.\n", len(t.Commits), t.From, t.To, l.own.At(t.To))
	fmt.Fprintln(to, "# A client whose wait was cancelled, as by a time-out, may take its transaction for committed.")
	fmt.Fprintln(to, "# Below are the rows that they wrote, as DATABASE.SCHEMA.TABLE (VALUES), and the places of those that they deleted.")
	fmt.Fprintln(to, "# DDL and prepared transactions are only in records.txt and in the WAL files.")
	if !t.Whole() {
		fmt.Fprintln(to, "# Some began before the first of these WAL files, and their earlier rows are missing here.")
	}
	for row, err := range l.rows(ctx, t) {
		if err != nil {
			return err
		}
		fmt.Fprintln(to, row.line)
	}
	return nil
}

// copyOf copies a file of the log. A hard link would not do: the server and pg_rewind overwrite
// such files in place.
func (l logs) copyOf(path string) keptFile {
	return keptFile{filepath.Base(path), l.segment, func(to io.Writer) error {
		from, err := l.s.user().Open(path)
		if err != nil {
			return err
		}
		defer from.Close()
		_, err = io.Copy(to, from)
		return err
	}}
}

// keep writes a folder DATA-extra-TIME-LABEL, unless one with that label is there. The folder is
// whole and on the disk once it has its name. It takes at most half of the free room: beside a
// mount point, that is the system's.
func (s *Server) keep(ctx context.Context, label string, files []keptFile) (string, error) {
	prefix := local.KeptPath(s.o.Data, "")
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
	partial := s.partlyKept()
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

// partlyKept is the folder of [Server.keep] until it is whole.
func (s *Server) partlyKept() string { return filepath.Clean(s.o.Data) + "-solevip-keeping" }

func writeFolder(ctx context.Context, dir string, files []keptFile) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	// The server's user may own the folder above, and put a link in this one's place.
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

// withoutDeadline is for work that takes longer than a step on a large server, and would begin anew
// at each attempt. A cancel still ends it, and so does a long time without an advance.
func withoutDeadline(parent context.Context) (context.Context, context.CancelFunc) {
	return gauge.Patient(parent)
}

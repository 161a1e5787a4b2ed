// Package localwal reads the WAL in this server's pg_wal, across its timelines: raw bytes, listings
// by pg_waldump, and the commits after a position. It changes no file of the server, and knows
// nothing of the primary's WAL.
package localwal

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
	"github.com/solevip/solevip/internal/host/proc"
)

// Log is the WAL of a standby that has applied all that it has.
type Log struct {
	SegmentSize wal.LSN // in bytes
	End         wal.LSN
	History     wal.History

	dir      datadir.Dir
	programs *install.Programs
}

// Open finds the timelines of the WAL that ends at end.
func Open(ctx context.Context, dir datadir.Dir, programs *install.Programs, segmentSize, end wal.LSN) (l Log, err error) {
	l = Log{SegmentSize: segmentSize, End: end, dir: dir, programs: programs}
	l.History, err = l.history(ctx)
	return l, err
}

// history returns the history of the control file's timeline, or of a later timeline that a standby
// has entered since that file was written.
func (l Log) history(ctx context.Context) (wal.History, error) {
	c, err := l.programs.Control(ctx)
	if err != nil {
		return nil, err
	}
	later, _, err := l.dir.LaterTimelines(c)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Backward(later) {
		if _, err := os.Stat(l.dir.WALPath(id.SegmentFile(l.End-1, l.SegmentSize))); err == nil {
			return l.dir.History(id)
		}
	}
	return l.dir.History(c.Timeline())
}

// Path returns the path of the segment that contains a byte.
func (l Log) Path(at wal.LSN) string { return l.dir.WALPath(l.History.SegmentFile(at, l.SegmentSize)) }

// Files returns the paths of the segments from a position to the end of the WAL.
func (l Log) Files(from wal.LSN) (paths []string) {
	for at := from.SegmentStart(l.SegmentSize); at < l.End; at += l.SegmentSize {
		paths = append(paths, l.Path(at))
	}
	return paths
}

// FirstMissing returns the start of the first segment of a history that pg_wal lacks, from the one
// that contains a position on.
func (l Log) FirstMissing(h wal.History, from wal.LSN) (wal.LSN, error) {
	for at := from.SegmentStart(l.SegmentSize); ; at += l.SegmentSize {
		if has, err := l.hasSegment(h, at); err != nil || !has {
			return at, err
		}
	}
}

// hasSegment goes by the address in the first page's header, because a recycled or preallocated file
// has the name of a segment before it has the contents.
func (l Log) hasSegment(h wal.History, start wal.LSN) (bool, error) {
	file, err := l.dir.Owner().Open(l.dir.WALPath(h.SegmentFile(start, l.SegmentSize)))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer file.Close()
	const addressOffset = 8 // of xlp_pageaddr in XLogPageHeaderData
	var address [8]byte
	if _, err := file.ReadAt(address[:], addressOffset); err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	return wal.LSN(binary.NativeEndian.Uint64(address[:])) == start, nil
}

// Sample reads a part of a segment file, in hex.
func (l Log) Sample(path string, from, to wal.LSN) (string, error) {
	file, err := l.dir.Owner().Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	bytes := make([]byte, to-from)
	_, err = file.ReadAt(bytes, int64(from%l.SegmentSize))
	return hex.EncodeToString(bytes), err
}

// ErrUnreadable says that pg_waldump ran, and could not read the WAL to its end.
var ErrUnreadable = errors.New("pg_waldump can't read this server's WAL to its end")

// Dump has pg_waldump list the WAL from a position to its end. That program reads only one
// timeline, so it gets links that give all segments the name of the last timeline.
func (l Log) Dump(ctx context.Context, from wal.LSN, to io.Writer) error {
	dir, err := os.MkdirTemp("", "solevip-wal")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	last := l.History.At(wal.Endless)
	err = os.Chmod(dir, 0o755)
	for _, path := range l.Files(from) {
		err = errors.Join(err, os.Symlink(path, filepath.Join(dir, last.String()+filepath.Base(path)[8:])))
	}
	if err != nil {
		return err
	}
	r, err := proc.Run(ctx, l.programs.Command("pg_waldump", to, "--path="+dir, fmt.Sprintf("--timeline=%d", last), "--start="+from.String(), "--end="+l.End.String()))
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("%w: %s", ErrUnreadable, r.LastLine())
	}
	return err
}

// lookBackTime bounds the search for the first records of a tail's transactions.
const lookBackTime = 10 * time.Second

// Tail returns the commits after a position. Such a transaction may have written its rows earlier,
// so Tail reads further back until it has all of each, or pg_wal has no more.
func (l Log) Tail(ctx context.Context, from wal.LSN, heartbeat waldump.Table) (*waldump.Tail, error) {
	start := (from - 1).SegmentStart(l.SegmentSize)
	t, err := l.list(ctx, start, from, heartbeat)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookBackTime)
	defer cancel()
	for step := 1; !t.Whole(); step *= 2 {
		earlier := l.back(start, step)
		if earlier == start {
			break
		}
		more, err := l.list(ctx, earlier, from, heartbeat)
		if err != nil {
			break // the rows found so far are valid, and the tail says that it is not whole
		}
		t, start = more, earlier
	}
	return t, nil
}

// recentSegments is how far [Log.EndsUnmanaged] reads back.
const recentSegments = 4

// EndsUnmanaged reports whether the newest WAL has commits that the server took without solevip. That
// needs no other server's WAL.
func (l Log) EndsUnmanaged(ctx context.Context, heartbeat waldump.Table) (bool, error) {
	last := (l.End - 1).SegmentStart(l.SegmentSize)
	t, err := l.list(ctx, l.back(last, recentSegments), l.End, heartbeat)
	if errors.Is(err, ErrUnreadable) { // earlier segments may be from before a rewind
		t, err = l.list(ctx, last, l.End, heartbeat)
	}
	return t.Unmanaged, err
}

// back goes back by some segments, as far as this server has them.
func (l Log) back(start wal.LSN, files int) wal.LSN {
	for ; files > 0 && start > 0; files, start = files-1, start-l.SegmentSize {
		if _, err := os.Stat(l.Path(start - 1)); err != nil {
			break
		}
	}
	return start
}

// list reads the WAL from start, and collects the commits after from.
func (l Log) list(ctx context.Context, start, from wal.LSN, heartbeat waldump.Table) (*waldump.Tail, error) {
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		done <- l.Dump(ctx, start, w)
		w.Close()
	}()
	t := &waldump.Tail{From: from, To: l.End, Known: true}
	err := t.Read(r, heartbeat)
	io.Copy(io.Discard, r)
	return t, errors.Join(err, <-done)
}

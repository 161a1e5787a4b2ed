package postgresql

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
	"github.com/solevip/solevip/proc"
)

// logs are this server's log and the writer's. Each record has a checksum and the place of the one
// before, so two logs with the same bytes before a place are the same up to there. Numbers of
// timelines don't prove that: two servers that didn't know of each other may have begun the same
// one.
type logs struct {
	s           *Server
	here, there *session
	segment     wal.LSN // size of a file
	end         wal.LSN // of this server's log
	own, theirs wal.History
}

// sample is how much is compared, in bytes.
const sample = 512

var errPurged = errors.New("the writer no longer has the log that this server needs, so it needs a new copy: solevip db rebuild")

// ownLog finds the timelines of this server's log. The server must have applied all that it has.
func (s *Server) ownLog(ctx context.Context, here *session, f facts) (l logs, err error) {
	size, _ := strconv.ParseUint(f.set["wal_segment_size"], 10, 64)
	l = logs{s: s, here: here, segment: wal.LSN(max(size, 1<<20))}
	if l.end, err = wal.ParseLSN(f.row["at"]); err != nil {
		return l, err
	}
	l.own, err = l.ownHistory(ctx)
	return l, err
}

// findLogs finds the timelines of both logs.
func (s *Server) findLogs(ctx context.Context, here, there *session, f facts) (l logs, err error) {
	if l, err = s.ownLog(ctx, here, f); err != nil {
		return l, err
	}
	l.there = there
	r, err := there.Row(ctx, `SELECT id, convert_from(pg_read_binary_file('pg_wal/' || id || '.history', 0, 1 << 24, true), 'UTF8') AS text
		FROM left(pg_walfile_name(pg_current_wal_lsn()), 8) AS id`)
	if err != nil {
		return l, err
	}
	l.theirs, err = wal.ParseHistory(wal.TimelineOf(r["id"]), r["text"])
	return l, err
}

// ownHistory is that of the control file's timeline, or of a later one that a standby has entered
// since that file was written.
func (l logs) ownHistory(ctx context.Context) (wal.History, error) {
	c, err := l.s.control(ctx)
	if err != nil {
		return nil, err
	}
	later, _, err := l.s.laterTimelines(c)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Backward(later) {
		if _, err := os.Stat(l.s.walFile(id.SegmentFile(l.end-1, l.segment))); err == nil {
			return l.s.history(id)
		}
	}
	return l.s.history(c.Timeline())
}

// start is where the file with a byte begins.
func (l logs) start(at wal.LSN) wal.LSN { return at.SegmentStart(l.segment) }

// name is the file of a log that has a byte.
func (l logs) name(h wal.History, at wal.LSN) string { return h.SegmentFile(at, l.segment) }

// same reports whether both logs are the same up to a place.
func (l logs) same(ctx context.Context, at wal.LSN) (bool, error) {
	r, err := l.there.Row(ctx, "SELECT pg_current_wal_flush_lsn() AS at")
	if err != nil {
		return false, err
	}
	if end, err := wal.ParseLSN(r["at"]); err != nil || end < at {
		return false, err
	}
	from := max(l.start(at-1), at-sample)
	own, err := l.sample(l.s.walFile(l.name(l.own, from)), from, at)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	theirs, err := l.theirSample(ctx, from, at)
	return err == nil && own == theirs, err
}

// sample reads a part of a file of the log, in hex.
func (l logs) sample(path string, from, to wal.LSN) (string, error) {
	file, err := l.s.user().Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	bytes := make([]byte, to-from)
	_, err = file.ReadAt(bytes, int64(from%l.segment))
	return hex.EncodeToString(bytes), err
}

// theirSample reads a part of the writer's log; from the archive if the writer no longer has it.
func (l logs) theirSample(ctx context.Context, from, to wal.LSN) (string, error) {
	name := l.name(l.theirs, from)
	r, err := l.there.Row(ctx, fmt.Sprintf("SELECT encode(pg_read_binary_file('pg_wal/%s', %d, %d, true), 'hex') AS bytes", name, uint64(from%l.segment), uint64(to-from)))
	if err != nil || r["bytes"] != "" {
		return r["bytes"], err
	}
	path, err := l.s.fetch(ctx, l.here, name)
	if errors.Is(err, errNotArchived) {
		return "", errPurged
	} else if err != nil {
		return "", err
	}
	defer l.s.user().Remove(path)
	return l.sample(path, from, to)
}

// compare finds what this server's log has and the writer's lacks. It is nil where that is nothing.
func (l logs) compare(ctx context.Context) (*waldump.Tail, error) {
	from := min(l.own.Fork(l.theirs), l.end)
	if from == 0 {
		return &waldump.Tail{To: l.end}, nil
	}
	switch same, err := l.same(ctx, from); {
	case err != nil:
		return nil, err
	case !same:
		return &waldump.Tail{To: l.end}, nil
	case from == l.end:
		return nil, nil
	}
	return l.readTail(ctx, from)
}

// files are the paths of this server's log from a place to its end.
func (l logs) files(from wal.LSN) (paths []string) {
	for at := l.start(from); at < l.end; at += l.segment {
		paths = append(paths, l.s.walFile(l.name(l.own, at)))
	}
	return paths
}

// errUnreadable says that pg_waldump ran, and found no whole log.
var errUnreadable = errors.New("pg_waldump can't read this server's log to its end")

// dump has pg_waldump list this server's log from a place to its end. That program reads only one
// timeline, so it gets links that give all files the name of the last.
func (l logs) dump(ctx context.Context, from wal.LSN, to io.Writer) error {
	dir, err := os.MkdirTemp("", "solevip-wal")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	last := l.own.At(wal.Endless)
	err = os.Chmod(dir, 0o755)
	for _, path := range l.files(from) {
		err = errors.Join(err, os.Symlink(path, filepath.Join(dir, last.String()+filepath.Base(path)[8:])))
	}
	if err != nil {
		return err
	}
	r, err := proc.Run(ctx, l.s.program("pg_waldump", to, "--path="+dir, fmt.Sprintf("--timeline=%d", last), "--start="+from.String(), "--end="+l.end.String()))
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("%w: %s", errUnreadable, r.LastLine())
	}
	return err
}

// program is one of the server's, run as its owner.
func (s *Server) program(name string, out io.Writer, args ...string) proc.Command {
	return proc.Command{Path: filepath.Join(s.programs(), name), Args: args, Env: proc.Env(), Stdout: out, User: s.owner}
}

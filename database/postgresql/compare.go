package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/localwal"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/salvage"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
)

// logs compares this server's WAL with the primary's. Each record has a checksum and the position
// of the previous record, so equal bytes before a position prove that both are equal up to there.
// Timeline numbers don't prove that: two servers may have begun the same timeline independently.
type logs struct {
	pg          *instance
	archive     *archive
	here, there *session
	own         localwal.Log
	theirs      wal.History
	promotions  []string // see [dbstate.Expected]
}

// sample is how much is compared, in bytes.
const sample = 512

var errPurged = error(dbstate.LogMissing(
	"the primary no longer has the WAL that this server needs; rebuild the server: solevip db rebuild"))

// ownWAL finds the timelines of this server's WAL. The server must have replayed all of it.
func (ar *archive) ownWAL(ctx context.Context, here *session, f replstate.Facts) (l logs, err error) {
	size, _ := strconv.ParseUint(f.Settings["wal_segment_size"], 10, 64)
	l = logs{pg: ar.pg, archive: ar, here: here}
	end, err := wal.ParseLSN(f.Server["at"])
	if err != nil {
		return l, err
	}
	l.own, err = localwal.Open(ctx, ar.pg.data(), ar.pg.programs, wal.LSN(max(size, 1<<20)), end)
	return l, err
}

// findLogs finds the timelines of both servers.
func (rw *rewinder) findLogs(ctx context.Context, here, there *session, f replstate.Facts) (l logs, err error) {
	if l, err = rw.archive.ownWAL(ctx, here, f); err != nil {
		return l, err
	}
	l.there, l.promotions = there, rw.replicas.expected().Promotions
	l.theirs, err = there.history(ctx)
	return l, err
}

// history returns the timelines of a primary.
func (c *session) history(ctx context.Context) (wal.History, error) {
	r, err := c.Row(ctx, `SELECT id,
		convert_from(pg_read_binary_file('pg_wal/' || id || '.history', 0, 1 << 24, true), 'UTF8') AS text
		FROM left(pg_walfile_name(pg_current_wal_lsn()), 8) AS id`)
	if err != nil {
		return nil, err
	}
	return wal.ParseHistory(wal.TimelineOf(r["id"]), r["text"])
}

// readWAL returns a part of one segment in hex, or "" if the server no longer has that segment.
func (c *session) readWAL(ctx context.Context, h wal.History, segmentSize, from, to wal.LSN) (string, error) {
	r, err := c.Row(ctx, fmt.Sprintf("SELECT encode(pg_read_binary_file('pg_wal/%s', %d, %d, true), 'hex') AS bytes",
		h.SegmentFile(from, segmentSize), uint64(from%segmentSize), uint64(to-from)))
	return r["bytes"], err
}

// name returns the name of the segment that contains a byte.
func (l logs) name(h wal.History, at wal.LSN) string { return h.SegmentFile(at, l.own.SegmentSize) }

// same reports whether both servers have the same WAL up to a position.
func (l logs) same(ctx context.Context, at wal.LSN) (bool, error) {
	if end, err := l.there.position(ctx, "pg_current_wal_flush_lsn()"); err != nil || end < at {
		return false, err
	}
	from := max((at - 1).SegmentStart(l.own.SegmentSize), at-sample)
	own, err := l.own.Sample(l.own.Path(from), from, at)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	theirs, err := l.primarySample(ctx, from, at)
	return err == nil && own == theirs, err
}

// primarySample reads a part of the primary's WAL, from the archive if the primary no longer has
// it.
func (l logs) primarySample(ctx context.Context, from, to wal.LSN) (string, error) {
	name := l.name(l.theirs, from)
	if bytes, err := l.there.readWAL(ctx, l.theirs, l.own.SegmentSize, from, to); err != nil || bytes != "" {
		return bytes, err
	}
	command, err := l.here.restoreCommand(ctx)
	if err != nil {
		return "", err
	}
	path, err := l.archive.fetch(ctx, command, name)
	if errors.Is(err, errNotArchived) {
		return "", errPurged
	} else if err != nil {
		return "", err
	}
	defer l.pg.data().Owner().Remove(path)
	return l.own.Sample(path, from, to)
}

// compare returns the part of this server's WAL that the primary lacks, or nil. If the primary no
// longer has the WAL to compare, it goes by the timelines, and also returns [errPurged].
func (l logs) compare(ctx context.Context) (*waldump.Tail, error) {
	from := min(l.own.History.Fork(l.theirs), l.own.End)
	if from == 0 {
		return &waldump.Tail{To: l.own.End}, nil
	}
	if namesake, err := l.onNamesake(ctx); err != nil {
		return nil, err
	} else if namesake {
		return &waldump.Tail{To: l.own.End}, nil
	}
	switch same, err := l.same(ctx, from); {
	case errors.Is(err, errPurged) && from < l.own.End:
		t, err := l.readTail(ctx, from)
		return t, cmp.Or(err, errPurged)
	case errors.Is(err, errPurged):
		t, err := l.unmanagedTail(ctx)
		return t, cmp.Or(err, errPurged)
	case err != nil:
		return nil, err
	case !same:
		return &waldump.Tail{To: l.own.End}, nil
	case from == l.own.End:
		return nil, nil
	}
	return l.readTail(ctx, from)
}

func (l logs) heartbeatTable(ctx context.Context) (waldump.Table, error) {
	r, err := l.here.Row(ctx, `SELECT oid, pg_relation_filenode(to_regclass('`+heartbeatRow+`')) AS file
		FROM pg_database WHERE datname = current_database()`)
	return waldump.Table{Database: r["oid"], File: r["file"]}, err
}

// unmanagedTail returns a tail of unknown length if somebody started the server as a primary and wrote
// to it, or nil. Such writes stay on the primary's timeline.
func (l logs) unmanagedTail(ctx context.Context) (*waldump.Tail, error) {
	heartbeat, err := l.heartbeatTable(ctx)
	if err != nil {
		return nil, err
	}
	unmanaged, err := l.own.EndsUnmanaged(ctx, heartbeat)
	if unmanaged || errors.Is(err, localwal.ErrUnreadable) {
		return &waldump.Tail{To: l.own.End}, nil
	}
	return nil, err
}

// readTail lists the commits after a position.
func (l logs) readTail(ctx context.Context, from wal.LSN) (*waldump.Tail, error) {
	heartbeat, err := l.heartbeatTable(ctx)
	if err != nil {
		return nil, err
	}
	t, err := l.own.Tail(ctx, from, heartbeat)
	if errors.Is(err, localwal.ErrUnreadable) { // it may have applied another server's records from an archive
		l.pg.o.Log.Warn("errant transactions can't be listed", "err", err)
		return &waldump.Tail{To: l.own.End}, nil
	}
	return t, err
}

// salvage reads and saves the commits that only this server has.
func (l logs) salvage() salvage.Commits {
	return salvage.Commits{Data: l.pg.data(), WAL: l.own, Server: l.pg.endpoint(), Session: l.here}
}

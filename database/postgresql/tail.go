package postgresql

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
)

// lookBackTime bounds the search for the first records of a tail's transactions.
const lookBackTime = 10 * time.Second

// readTail reads the log behind a place. A transaction that was committed there may have written
// its rows earlier, so it goes back until it has all of each, or the log has no more.
func (l logs) readTail(ctx context.Context, from wal.LSN) (*waldump.Tail, error) {
	r, err := l.here.Row(ctx, `SELECT oid, pg_relation_filenode(to_regclass('`+heartbeatRow+`')) AS file FROM pg_database WHERE datname = current_database()`)
	if err != nil {
		return nil, err
	}
	heartbeat := waldump.Table{Database: r["oid"], File: r["file"]}
	start := l.start(from - 1)
	t, err := l.list(ctx, start, from, heartbeat)
	if errors.Is(err, errUnreadable) { // it may have applied another server's records from an archive
		l.s.o.Log.Warn("the commits that the writer lacks can't be listed", "err", err)
		return &waldump.Tail{To: l.end}, nil
	} else if err != nil {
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
			break // the rows that it has found stand, and it says that there may be more
		}
		t, start = more, earlier
	}
	return t, nil
}

// back goes back by some files, as far as this server has them.
func (l logs) back(start wal.LSN, files int) wal.LSN {
	for ; files > 0 && start > 0; files, start = files-1, start-l.segment {
		if _, err := os.Stat(l.s.walFile(l.name(l.own, start-1))); err != nil {
			break
		}
	}
	return start
}

// list reads the log from start, and collects the commits behind from.
func (l logs) list(ctx context.Context, start, from wal.LSN, heartbeat waldump.Table) (*waldump.Tail, error) {
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		done <- l.dump(ctx, start, w)
		w.Close()
	}()
	t := &waldump.Tail{From: from, To: l.end, Known: true}
	err := t.Read(r, heartbeat)
	io.Copy(io.Discard, r)
	return t, errors.Join(err, <-done)
}

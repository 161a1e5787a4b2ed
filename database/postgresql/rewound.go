package postgresql

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/host/sleep"
)

// startRewound starts a rewound server. It accepts no connection until it has replayed what the
// primary wrote up to the end of the rewind, and the primary may remove that WAL at any time. The
// server would then wait forever. So it gets its archive back, or without one is marked for a rebuild.
func (rw *rewinder) startRewound(ctx context.Context, l logs, hasArchive bool) error {
	starting, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for l.awaitLostSegment(starting) {
			if !hasArchive {
				cancel(errPurged)
				return
			}
			err := rw.process.unblockArchive(starting)
			if err == nil || starting.Err() != nil {
				return
			}
			rw.pg.o.Log.Warn("could not turn restore_command on for the rewound server", "err", err)
		}
	})
	err := rw.process.recover(starting)
	cancel(nil)
	watcher.Wait()
	if err == nil || !errors.Is(context.Cause(starting), errPurged) {
		return err
	}
	return errors.Join(errPurged, rw.pg.exchange().SaveOwn(rw.pg.data().RewindDir()), rw.process.Shutdown(ctx))
}

// unblockArchive is [session.resumeArchive] for a server that accepts no connection yet. It reloads
// even if the file no longer has the line, because a start removes that line without a reload.
func (p *process) unblockArchive(ctx context.Context) error {
	if err := poll.Until(ctx, func() (bool, error) { return p.pg.postmaster().Runs(), nil }); err != nil {
		return err
	}
	if err := p.pg.exclusively(ctx, func() error { return p.pg.autoconf().BlockArchive(false) }); err != nil {
		return err
	}
	return p.pg.postmaster().Signal(syscall.SIGHUP)
}

// lostSegmentInterval is the time between two searches for a lost segment.
const lostSegmentInterval = 2 * time.Second

// awaitLostSegment waits until this server needs a segment that neither server has. It reports false
// if ctx ends first. One search can race with a restartpoint or the WAL receiver, so two must agree.
func (l logs) awaitLostSegment(ctx context.Context) bool {
	for previous := ""; sleep.For(ctx, lostSegmentInterval); {
		name, err := l.lostSegment(ctx)
		if err != nil {
			l.pg.o.Log.Debug("could not check that the primary has the rewound server's WAL", "err", err)
		}
		if name != "" && name == previous {
			return true
		}
		previous = name
	}
	return false
}

// lostSegment returns the first segment that this server lacks if the primary has removed it, or "".
func (l logs) lostSegment(ctx context.Context) (string, error) {
	control, err := l.pg.programs.Control(ctx)
	if err != nil {
		return "", err
	}
	at, err := l.own.FirstMissing(l.theirs, control.Checkpoint.End-1)
	if err != nil {
		return "", err
	}
	name := l.name(l.theirs, at)
	r, err := l.there.Row(ctx, fmt.Sprintf(`SELECT pg_current_wal_flush_lsn() > '%s'
		AND pg_read_binary_file('pg_wal/%s', 0, 1, true) IS NULL AS removed`, at+wal.PageSize, name))
	if err != nil || r["removed"] != "t" {
		return "", err
	}
	return name, nil
}

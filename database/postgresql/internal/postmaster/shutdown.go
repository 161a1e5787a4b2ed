package postmaster

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/local"
)

const (
	// readerTime is how long readers of the log other than the partner have to get its end.
	readerTime = 500 * time.Millisecond
	// archiverTime is how long the archiver may go on after all else has ended.
	archiverTime = time.Second
	// quitTime is how long processes have after an immediate shutdown, until they are killed.
	quitTime = 500 * time.Millisecond
	// cleanEvery is how often the control file is read.
	cleanEvery = 200 * time.Millisecond
)

// Shutdown is a fast shutdown. By itself that waits for each reader of the log, and for the archiver,
// however long they take.
type Shutdown struct {
	Postmaster local.Process
	// Processes lists all of the server's.
	Processes func() []local.Process
	// Standby lists the standby's WAL senders, which may send the whole log before they end.
	Standby []local.Process
	// Clean reports whether the control file says that the server is shut down.
	Clean func(context.Context) bool
	// Done, unless it is nil, reports whether the rest of the shutdown needn't be waited for.
	Done func() bool
	// Within, unless it is zero, is how long the last checkpoint may take. An immediate shutdown
	// follows then. It writes no more log, so the data can still follow the partner's.
	Within time.Duration
	Log    *slog.Logger
}

// Run returns when the server has ended.
func (s Shutdown) Run(ctx context.Context) error {
	if err := s.signal(syscall.SIGINT); err != nil {
		return err
	}
	began := time.Now()
	var clean, asked time.Time
	known := sync.OnceValue(s.Processes) // the search is slow on a busy machine, and nobody logs in any more
	return poll.Until(ctx, func() (bool, error) {
		if !s.runs() {
			return true, nil
		}
		now := time.Now()
		if now.Sub(began) > readerTime {
			s.dismissReaders(known())
			if clean.IsZero() && now.Sub(asked) > cleanEvery && !slices.ContainsFunc(s.Standby, local.Process.Runs) {
				if asked = now; s.Clean(ctx) {
					clean = now
				}
			}
		}
		switch {
		case !clean.IsZero() && now.Sub(clean) > archiverTime:
			return true, s.quit(ctx, known(), "the archiver doesn't exit")
		case s.Within > 0 && now.Sub(began) > s.Within:
			return true, s.quit(ctx, known(), "the shutdown takes too long")
		}
		return false, errRuns
	})
}

func (s Shutdown) runs() bool {
	return (s.Postmaster.Runs() || len(s.Processes()) > 0) && (s.Done == nil || !s.Done())
}

func (s Shutdown) signal(sig syscall.Signal) error {
	if !s.Postmaster.Runs() {
		return nil
	}
	return s.Postmaster.Signal(sig)
}

// dismissReaders is repeated: a sender whose socket is full blocks again while it reports its end.
func (s Shutdown) dismissReaders(all []local.Process) {
	for _, p := range all {
		if !slices.Contains(s.Standby, p) && strings.Contains(Title(p), " walsender ") {
			_ = p.Signal(syscall.SIGTERM) // one that stays only delays the stop
		}
	}
}

// quit is the immediate shutdown. The archiver ignores it while its command runs, and the command
// may ignore it, too.
func (s Shutdown) quit(ctx context.Context, all []local.Process, why string) error {
	s.Log.Warn("stopping the server with an immediate shutdown", "reason", why)
	if err := s.signal(syscall.SIGQUIT); err != nil {
		return err
	}
	began := time.Now()
	return poll.Until(ctx, func() (bool, error) {
		if !s.runs() {
			return true, nil
		}
		for _, p := range all {
			if p != s.Postmaster && time.Since(began) > quitTime {
				_ = p.Signal(syscall.SIGKILL) // likewise
			}
		}
		return false, errRuns
	})
}

var errRuns = errors.New("the server hasn't stopped yet")

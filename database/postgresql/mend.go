package postgresql

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
)

// Mend implements [database.Prover]. A stranger loses its power first.
func (s *Server) Mend(ctx context.Context) error {
	return s.withFacts(ctx, func(c *session, f replstate.Facts) (err error) {
		if f.WaitProblems() != nil {
			s.release()
		}
		if !f.Standby() {
			a := s.whoAnswers(ctx, f)
			err = errors.Join(s.rename(ctx, c, a), slots.Drop(ctx, c, slots.Abandoned(f, a)))
		}
		if s.archivePaused(f) != nil {
			err = errors.Join(err, c.resumeArchive(ctx))
		}
		if s.autoconf().Draining() {
			err = errors.Join(err, c.unbar(ctx))
		}
		return errors.Join(err, c.insist(ctx), s.mendLogical(ctx, c, f), c.mendArchive(ctx), s.mendAccount(ctx, c, f))
	})
}

// releasing is the work of [Server.release].
type releasing struct {
	mu   sync.Mutex
	end  context.CancelFunc // nil before the first
	done chan struct{}
}

// stop returns when no wait is cancelled any more.
func (r *releasing) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.end != nil {
		r.end()
		<-r.done
	}
}

const (
	// releaseAfter is how long the checkpointer has to end the waits itself.
	releaseAfter = 250 * time.Millisecond
	// releasedAfter is how long no commit must have waited. A heartbeat comes every second.
	releasedAfter = 3 * time.Second
)

// release cancels the waits of commits while the settings name no standby. Only the checkpointer
// switches the waiting off, and it may be busy for minutes. Such a commit succeeds, with a warning.
func (s *Server) release() {
	r := &s.releasing
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.end != nil {
		select {
		case <-r.done:
		default:
			return
		}
	}
	if s.ctx.Err() != nil {
		return
	}
	ctx, end := context.WithCancel(s.ctx)
	done := make(chan struct{})
	r.end, r.done = end, done
	s.tending.Go(func() {
		defer close(done)
		defer end()
		for last, rest := time.Now(), releaseAfter; time.Since(last) < releasedAfter; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(rest):
			}
			if s.cancelWaits(ctx) {
				last, rest = time.Now(), pause
			}
		}
	})
}

// cancelWaits reports whether a commit has waited.
func (s *Server) cancelWaits(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, examineTime)
	defer cancel()
	c, err := s.take(ctx, s.watch)
	if err != nil {
		return false
	}
	defer c.Close()
	r, _ := c.Row(ctx, "SELECT pg_cancel_backend(pid) FROM pg_stat_get_activity(NULL) WHERE wait_event = 'SyncRep' AND current_setting('synchronous_standby_names') = ''")
	return r != nil
}

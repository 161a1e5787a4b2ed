package mysqlbase

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
)

// SurveyEvery is how often tables and accounts are looked through.
const SurveyEvery = 10 * time.Minute

const surveyTime = 30 * time.Second

// Survey repeats work in the background that is too slow for Look, and keeps what it found. The
// zero value is ready to use.
type Survey struct {
	mu    sync.Mutex
	at    time.Time
	found []database.Problem
	busy  bool
	ended bool
	end   context.CancelFunc
	done  sync.WaitGroup
}

// Found returns the last result, and starts the work again when that is older than every.
func (s *Survey) Found(log *slog.Logger, every time.Duration, work func(context.Context) ([]database.Problem, error)) []database.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || s.busy || time.Since(s.at) < every {
		return s.found
	}
	ctx, cancel := context.WithTimeout(context.Background(), surveyTime)
	s.at, s.end, s.busy = time.Now(), cancel, true
	s.done.Go(func() {
		defer cancel()
		found, err := work(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.busy = false; err != nil {
			log.Debug("a background check of the server failed", "err", err)
			return
		}
		s.found = found
	})
	return s.found
}

// Expire makes the next call of Found start the work again.
func (s *Survey) Expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at = time.Time{}
}

// Wait returns when no work is under way.
func (s *Survey) Wait() { s.done.Wait() }

// End cancels the work, and lets none start again.
func (s *Survey) End() {
	s.mu.Lock()
	s.ended = true
	if s.end != nil {
		s.end()
	}
	s.mu.Unlock()
	s.Wait()
}

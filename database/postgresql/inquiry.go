package postgresql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

const (
	inquiryTime = 2 * time.Second        // that another machine's server has for its answer
	inquiryWait = 150 * time.Millisecond // that a look waits for it
)

// inquiry is a question to other machines, which may be dead. It runs beside the looks, one at a
// time, and a late answer serves the next look.
type inquiry[T any] struct {
	mu      sync.Mutex
	running bool
	silent  bool // the last one ran out of time, so no look waits for the next
	answer  T
}

// last is the newest answer.
func (q *inquiry[T]) last() T {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.answer
}

// ask begins the inquiry unless it runs, waits a moment, and returns the newest answer.
func (q *inquiry[T]) ask(ctx context.Context, s *Server, find func(context.Context) T) T {
	q.mu.Lock()
	begins := !q.running && s.ctx.Err() == nil
	q.running = q.running || begins
	silent := q.silent
	q.mu.Unlock()
	if !begins {
		return q.last()
	}
	done := make(chan struct{})
	s.tending.Go(func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(s.ctx, inquiryTime)
		defer cancel()
		answer := find(ctx)
		q.mu.Lock()
		defer q.mu.Unlock()
		q.answer, q.running, q.silent = answer, false, ctx.Err() != nil
	})
	if silent {
		return q.last()
	}
	select {
	case <-done:
	case <-time.After(inquiryWait):
	case <-ctx.Done():
	}
	return q.last()
}

const (
	examineTime = 5 * time.Second // that the server on this machine has for its answer
	answerLasts = 3 * time.Second // while the next one is late
	errLocked   = "55P03"
)

// looks examine the server one at a time, and go on when their caller has left. So a server that
// is only slow stays up: its last answer stands in, marked as unsure.
type looks struct {
	mu      sync.Mutex
	running *examination // nil: none

	state database.State // the last answer
	at    time.Time      // when the server last answered
	stamp string         // from before that question
}

type examination struct {
	done  chan struct{}
	state database.State
	err   error
}

// stamp changes with every step that makes an answer wrong.
func (s *Server) stamp() string {
	settings, _ := s.data().Read(datadir.SettingsFile)
	return fmt.Sprint(s.postmaster(), s.data().StartsAsStandby(), s.data().Note(), string(settings))
}

// next returns the answer to a question that was asked after the call began, if that comes in time.
func (l *looks) next(ctx context.Context, s *Server) (database.State, error) {
	l.mu.Lock()
	older := l.running
	l.mu.Unlock()
	if older != nil && !older.wait(ctx) {
		return l.late(s, context.Cause(ctx))
	}
	switch e := l.begin(s); {
	case !e.wait(ctx):
		return l.late(s, context.Cause(ctx))
	case pgsql.HasCode(e.err, errLocked):
		return l.late(s, e.err)
	default:
		e := *e
		e.state.Problems = slices.Clone(e.state.Problems)
		return e.state, e.err
	}
}

func (e *examination) wait(ctx context.Context) bool {
	select {
	case <-e.done:
		return true
	case <-ctx.Done():
		return false
	}
}

func (l *looks) begin(s *Server) *examination {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running != nil {
		return l.running
	}
	e := &examination{done: make(chan struct{})}
	if e.err = s.ctx.Err(); e.err != nil {
		close(e.done)
		return e
	}
	l.running = e
	s.tending.Go(func() {
		defer close(e.done)
		ctx, cancel := context.WithTimeoutCause(s.ctx, examineTime, errors.New("no answer in time"))
		defer cancel()
		stamp := s.stamp()
		e.state, e.err = s.examine(ctx)
		l.mu.Lock()
		defer l.mu.Unlock()
		switch l.running = nil; {
		case e.err == nil:
			l.state, l.at, l.stamp = e.state, time.Now(), stamp
		case pgsql.HasCode(e.err, errLocked): // that is an answer, too
			l.at, l.state.Stall = time.Now(), database.Stall{On: database.OnLock, Detail: "a session has locked a system catalog"}
		}
	})
	return e
}

// late is the last answer, or else the error.
func (l *looks) late(s *Server, err error) (database.State, error) {
	stamp, standby := s.stamp(), s.data().StartsAsStandby()
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.at) > answerLasts || stamp != l.stamp || standby == l.state.Writable { // the last: a promotion is under way
		return database.State{}, err
	}
	state := l.state
	state.Problems, state.Unsure = slices.Clone(state.Problems), "its server answers slowly"
	return state, nil
}

package database

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// server does what it is told at once, and fails where it is asked to.
type server struct {
	Driver // nil: no test here reaches the other methods
	*tape
	mu    sync.Mutex
	state dbstate.State
	stop  dbstate.Stop
	fails map[string]error
	busy  time.Time // until then each check runs out of time
	note  []byte

	row    dbstate.Heartbeat
	commit func(context.Context) error // how a heartbeat ends; nil: in order
}

func (s *server) do(ctx context.Context, what string, change func(*dbstate.State)) error {
	s.add("server: %s", what)
	s.mu.Lock()
	defer s.mu.Unlock()
	verb, _, _ := strings.Cut(what, " ")
	if err := s.fails[verb]; errors.Is(err, errHangs) {
		s.mu.Unlock()
		<-ctx.Done()
		s.mu.Lock()
		return context.Cause(ctx)
	} else if err != nil {
		return err
	}
	change(&s.state)
	return nil
}

// fail makes every later step with this verb return err.
func (s *server) fail(verb string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fails[verb] = err
}

var errHangs = errors.New("hangs")

func (s *server) Check(context.Context) dbstate.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.busy) {
		s.mu.Unlock()
		time.Sleep(900 * time.Millisecond)
		s.mu.Lock()
		return dbstate.State{Process: dbstate.ProcessRuns}
	}
	return s.state
}

// missesChecks makes every check run out of time for a while.
func (s *server) missesChecks(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = time.Now().Add(d)
}

func (s *server) Start(ctx context.Context, r Role) error {
	return s.do(ctx, fmt.Sprintf("start as %d", r), func(s *dbstate.State) { s.Up, s.RunID = true, s.RunID+"+" })
}

func (s *server) EnableSync(ctx context.Context, p dbstate.Peer) error {
	return s.do(ctx, "enable-sync with "+p.Node, func(s *dbstate.State) { s.Waits = true })
}

func (s *server) DisableSync(ctx context.Context) error {
	return s.do(ctx, "disable-sync", func(s *dbstate.State) { s.Waits = false })
}

func (s *server) CatchUp(ctx context.Context) (dbstate.State, error) {
	err := s.do(ctx, "catch-up", func(*dbstate.State) {})
	return s.Check(ctx), err
}

func (s *server) Promote(ctx context.Context, wait bool) error {
	return s.do(ctx, fmt.Sprintf("promote wait=%v", wait), func(s *dbstate.State) { s.Writable, s.Waits = true, wait })
}

func (s *server) Demote(ctx context.Context, patient bool) error {
	return s.do(ctx, fmt.Sprintf("demote patient=%v", patient), func(s *dbstate.State) { s.Writable = false })
}

func (s *server) UndoDemote(ctx context.Context) error {
	return s.do(ctx, "undo-demote", func(s *dbstate.State) { s.Writable = true })
}

func (s *server) Kill(ctx context.Context) error {
	return s.do(ctx, "kill", func(s *dbstate.State) { *s = dbstate.State{Process: dbstate.ProcessGone} })
}

func (s *server) Follow(ctx context.Context, w dbstate.Peer, standby bool) error {
	return s.do(ctx, fmt.Sprintf("follow %s standby=%v", w.Node, standby), func(s *dbstate.State) {
		s.Source, s.Connected, s.Applying, s.Acknowledges = w.Address, true, true, standby
	})
}

func (s *server) ReadNote(context.Context) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.note, s.fails["read-note"]
}

func (s *server) WriteNote(_ context.Context, text []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fails["write-note"] == nil {
		s.note = text
	}
	return s.fails["write-note"]
}

func (s *server) Send(context.Context, io.Writer) error    { return errors.ErrUnsupported }
func (s *server) Replace(context.Context, io.Reader) error { return errors.ErrUnsupported }

func (s *server) Expect(dbstate.Expected) {}

func (s *server) CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (string, error) {
	s.mu.Lock()
	commit := s.commit
	s.mu.Unlock()
	if commit != nil {
		return "", commit(ctx)
	}
	s.set(func() { s.row = h })
	return "here", nil
}

func (s *server) LastHeartbeat(context.Context) (dbstate.Heartbeat, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.row, nil
}

func (s *server) HasReceived(context.Context, string) (bool, error) { return true, nil }

func (s *server) Fix(ctx context.Context) error {
	return s.do(ctx, "fix", func(s *dbstate.State) { s.Problems = nil })
}

func (s *server) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// The server has no clients, no errant transactions, and nothing that only some kinds have.

func (*server) Abilities() Abilities                       { return Abilities{} }
func (*server) AwaitExit(context.Context) error            { return errors.ErrUnsupported }
func (*server) Progress(context.Context) (Progress, error) { return Progress{}, errors.ErrUnsupported }
func (*server) Backlog(context.Context) (dbstate.Backlog, error) {
	return dbstate.Backlog{}, errors.ErrUnsupported
}
func (*server) Unfinished(context.Context) ([]Work, error)   { return nil, nil }
func (*server) Jobs(context.Context) ([]dbstate.Job, error)  { return nil, nil }
func (*server) Places(context.Context) (int, error)          { return 100, nil }
func (*server) FeedsRewind(context.Context) (bool, error)    { return false, nil }
func (*server) TestDisks(context.Context) error              { return nil }
func (*server) Flush(context.Context) error                  { return nil }
func (*server) Drain(context.Context) error                  { return nil }
func (*server) StepDown(context.Context)                     {}
func (*server) Trim(context.Context, string) error           { return nil }
func (*server) IsTail(Errant, string) bool                   { return false }
func (*server) CheckReplace(context.Context) (string, error) { return "", nil }
func (*server) Upkeep(context.Context, dbstate.Task) error   { return errors.ErrUnsupported }

func (*server) OpenStandbyWatch(context.Context, dbstate.Peer) (StandbyWatch, error) {
	return standbyWatch{}, nil
}

func (*server) AddRemoval(string) {}

package health

import (
	"context"
	"sync"
)

// Shared is one check of several groups: a hundred groups on one interface don't have a hundred loops look at it.
type Shared struct {
	check *Check
	turn  chan struct{} // whoever takes it runs the check

	mu    sync.Mutex
	last  CheckState // what was told last
	told  bool
	tells map[*func(CheckState)]struct{}
}

// NewShared is a check that may be run several times at once.
func NewShared(o Options, p Probe) (*Shared, error) {
	c, err := New(o, p)
	if err != nil {
		return nil, err
	}
	s := &Shared{check: c, turn: make(chan struct{}, 1), tells: map[*func(CheckState)]struct{}{}}
	s.turn <- struct{}{}
	return s, nil
}

// Options are those that it was made with.
func (s *Shared) Options() Options { return s.check.Options() }

// Run tells how the check stands, as [Check.Run] does, until ctx ends; also how it stands by now when others run it
// already. Nothing is told after Run has returned.
func (s *Shared) Run(ctx context.Context, tell func(CheckState)) {
	s.enter(&tell)
	defer s.leave(&tell)
	select {
	case <-s.turn:
		s.check.Run(ctx, s.tell)
		s.turn <- struct{}{}
	case <-ctx.Done():
	}
}

func (s *Shared) enter(tell *func(CheckState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tells[tell] = struct{}{}
	if s.told {
		(*tell)(s.last)
	}
}

func (s *Shared) leave(tell *func(CheckState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tells, tell)
}

func (s *Shared) tell(now CheckState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.told = now, true
	for tell := range s.tells {
		(*tell)(now)
	}
}

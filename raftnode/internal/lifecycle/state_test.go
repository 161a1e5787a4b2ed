package lifecycle

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"
)

func newState(hangUp func()) *State { return New("a/1", "", slog.New(slog.DiscardHandler), hangUp) }

func TestOnlyTheFirstFailureIsReported(t *testing.T) {
	hangUps, first := 0, errors.New("first")
	s := newState(func() { hangUps++ })
	s.Fail(first)
	got := <-s.Failed()
	s.Fail(errors.New("second"))
	if !errors.Is(got, first) || !errors.Is(s.Ended(), first) || len(s.Failed()) > 0 || hangUps != 1 {
		t.Errorf("reported %v, ended by %v, %d hang-ups", got, s.Ended(), hangUps)
	}
}

func TestAFailureAfterTheEndIsDropped(t *testing.T) {
	s := newState(func() { t.Error("it hung up") })
	s.Finish()
	s.Fail(errors.New("late"))
	if err, open := <-s.Failed(); open {
		t.Error(err)
	}
}

func TestARaftThatStartsAfterTheEndIsNotAnnounced(t *testing.T) {
	for name, end := range map[string]func(*State){
		"running": func(*State) {},
		"closed":  func(s *State) { _ = s.Close() },
		"failed":  func(s *State) { s.Fail(errors.New("disk full")) },
	} {
		s := newState(func() {})
		end(s)
		ended := s.SetRaft(new(raft.Raft))
		if _, server := s.Identity(); ended != (name != "running") || ended != (server == "") {
			t.Errorf("%s: ended %v, greets as %q", name, ended, server)
		}
	}
}

// Package lifecycle records how far a node's participation in the ledger has come: whether it has a
// ledger, runs Raft, waits for admission, has failed, or is closed.
//
// Most parts of the node read these facts, so they sit below all of them, under one lock. The
// package starts nothing, and doesn't decide when a fact changes.
package lifecycle

import (
	"errors"
	"log/slog"
	"sync"

	"github.com/hashicorp/raft"
)

// Facts are the state at one instant.
type Facts struct {
	Ledger   string     // the formed ledger's id, which is set before Raft starts
	Raft     *raft.Raft // nil until this disk takes part in the ledger
	Lost     bool       // the ledger doesn't know this node by this disk
	Unlisted bool       // it knows no other disk of this node either, so the node must be added
	Failure  error      // why the node left the quorum
	Closed   bool
}

// State holds the facts of one node. It is safe for concurrent use.
type State struct {
	id     raft.ServerID
	dir    string
	log    *slog.Logger
	hangUp func()
	failed chan error

	mu       sync.Mutex
	facts    Facts
	finished bool // the channel failed is closed
}

// New returns the state of a node that has just opened its disk in dir. [State.Fail] calls hangUp,
// with the lock held, to close all the node's connections.
func New(id raft.ServerID, dir string, log *slog.Logger, hangUp func()) *State {
	return &State{id: id, dir: dir, log: log, hangUp: hangUp, failed: make(chan error, 1)}
}

// ID returns the server id of this node's disk.
func (s *State) ID() raft.ServerID { return s.id }

// Facts returns a consistent copy of all facts.
func (s *State) Facts() Facts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.facts
}

// Raft returns the node's Raft, or nil before that has started.
func (s *State) Raft() *raft.Raft { return s.Facts().Raft }

// Lost reports whether this disk waits for the leader to admit it.
func (s *State) Lost() bool { return s.Facts().Lost }

// AppliedIndex returns the index of the newest applied entry, or 0 before Raft has started.
func (s *State) AppliedIndex() uint64 {
	if r := s.Raft(); r != nil {
		return r.AppliedIndex()
	}
	return 0
}

// Identity returns the ledger's id and the server id for greetings. The server id is "" unless Raft
// is running.
func (s *State) Identity() (ledger, server string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.facts.Raft != nil && s.facts.Failure == nil && !s.facts.Closed {
		server = string(s.id)
	}
	return s.facts.Ledger, server
}

// Ended returns an error if the node is closed or has failed.
func (s *State) Ended() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.facts.Closed {
		return errors.New("this node is shutting down")
	}
	return s.facts.Failure
}

// SetLedger records the id of the ledger that this disk is part of.
func (s *State) SetLedger(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.facts.Ledger = id
}

// SetRaft publishes a started Raft. If the node has ended meanwhile, the caller must stop r.
func (s *State) SetRaft(r *raft.Raft) (ended bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.facts.Raft = r
	return s.facts.Failure != nil || s.facts.Closed
}

// SetLost records that this disk needs admission, and reports whether that is new.
func (s *State) SetLost(unlisted bool) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed = !s.facts.Lost
	s.facts.Lost, s.facts.Unlisted = true, unlisted
	return changed
}

// SetAdmitted records that this disk has its vote.
func (s *State) SetAdmitted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.facts.Lost, s.facts.Unlisted = false, false
}

// Fail makes the node leave the quorum until it is restarted. The cause is an unreliable disk, or a
// ledger that this release can't follow. Only the first cause is reported.
//
// The connections are closed before any caller can see the failure. So everything that a failed
// node sends goes over new connections.
func (s *State) Fail(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.facts.Failure != nil || s.finished {
		return
	}
	s.log.Error("this node leaves the quorum until it is restarted", "err", cause, "dir", s.dir)
	s.facts.Failure = cause
	if s.facts.Raft != nil {
		s.facts.Raft.Shutdown() // no wait follows, because Raft may hang on the disk
	}
	s.hangUp()
	s.failed <- cause // the channel has room for one error
}

// Failed returns the channel that receives the first failure. [State.Finish] closes it.
func (s *State) Failed() <-chan error { return s.failed }

// Close marks the node as closed, and returns its failure so far. A later one is still reported.
func (s *State) Close() (failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.facts.Closed = true
	return s.facts.Failure
}

// Finish ends the reporting of failures. Call it once, after the node's goroutines have ended.
func (s *State) Finish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finished = true
	close(s.failed)
}

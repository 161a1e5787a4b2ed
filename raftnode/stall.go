package raftnode

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
)

// stallNotifier announces a stalled disk to the node's goroutines and to the operator. Raft waits
// for the write meanwhile, and the node sends its requests to the leader of the other voters.
type stallNotifier struct {
	cfg     *nodeconf.Config
	monitor *disk.StallMonitor

	routing, steering chan struct{} // each receives a token when a write stalls
	loggedAt          time.Time     // when the present stall was logged, or zero
}

// wake makes a leader hand over and search for its successor at once.
func (s *stallNotifier) wake() {
	for _, c := range []chan struct{}{s.routing, s.steering} {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}

// problem describes a write that hangs. It is zero if there is none.
func (s *stallNotifier) problem() problem.Problem {
	if !s.monitor.Hangs() {
		return problem.Problem{}
	}
	return problem.Problem{
		Code: problem.LedgerDiskStalled, Node: s.cfg.Self,
		What:   fmt.Sprintf("%s's disk is stalled, so it doesn't vote until the write returns", s.cfg.Self),
		Remedy: "if no snapshot or backup is running, check the storage of the state directory",
	}
}

// logChange logs the beginning and the end of a stall. Only one goroutine calls it.
func (s *stallNotifier) logChange() {
	switch hangs := s.monitor.Hangs(); {
	case hangs && s.loggedAt.IsZero():
		s.loggedAt = time.Now()
		s.cfg.Log.Warn("this node's disk is stalled; the node keeps running, but doesn't vote until the write returns")
	case !hangs && !s.loggedAt.IsZero() && s.monitor.Err() == nil:
		s.cfg.Log.Info("this node's disk responds again", "after", (time.Since(s.loggedAt) + s.cfg.Stall).Round(time.Second))
		s.loggedAt = time.Time{}
	}
}

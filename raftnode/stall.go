package raftnode

import (
	"path/filepath"
	"time"

	"github.com/solevip/solevip/internal/host/room"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
)

// stallNotifier announces a stalled or full disk to the node's goroutines and to the operator. Raft waits
// for the write meanwhile, and the node sends its requests to the leader of the other voters.
type stallNotifier struct {
	cfg     *nodeconf.Config
	store   *disk.Store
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

// room says how full the disk is. Only a write of the log reveals an exhausted quota.
func (s *stallNotifier) room() room.Level {
	if s.monitor.Full() {
		return room.None
	}
	level, _ := s.store.Room()
	return level
}

// fullness describes a disk that is full or nearly so, or is zero. The log's free pages may last for
// minutes on a full disk, but the vote can end with any write, so it counts as lost.
func (s *stallNotifier) fullness() problem.Problem {
	level := s.room()
	p := level.Problem(s.cfg.Self, filepath.Dir(s.store.Dir()))
	if level == room.None {
		p.What, p.Device = p.What+" and costs it its vote", s.store.Dir()
	}
	return p
}

// problem says why the disk costs this node its vote. It is zero if it doesn't.
func (s *stallNotifier) problem() problem.Problem {
	// A full disk that can't even overwrite a page is reported as stalled too. That refuses a reload,
	// whose new process could not open the log.
	_, fs := s.store.Room()
	switch full := s.fullness(); {
	case full.Device != "" && !fs.CopyOnWrite && (s.monitor.Full() || !s.monitor.Hangs()):
		return full
	case full.Device == "" && !s.monitor.Hangs():
		return problem.Problem{}
	}
	return problem.NewVoterDiskStalled(s.cfg.Self)
}

// logChange logs the beginning and the end of a stall. Only one goroutine calls it.
func (s *stallNotifier) logChange() {
	switch hangs := s.monitor.Hangs(); {
	case hangs && s.loggedAt.IsZero():
		s.loggedAt = time.Now()
		if s.monitor.Full() {
			s.cfg.Log.Warn("this node's state disk is full; the node keeps running, but doesn't vote until there is room", "dir", s.store.Dir())
			return
		}
		s.cfg.Log.Warn("this node's disk is stalled; the node keeps running, but doesn't vote until the write returns")
	case !hangs && !s.loggedAt.IsZero() && s.monitor.Err() == nil:
		s.cfg.Log.Info("this node's disk responds again", "after", (time.Since(s.loggedAt) + s.cfg.Stall).Round(time.Second))
		s.loggedAt = time.Time{}
	}
}

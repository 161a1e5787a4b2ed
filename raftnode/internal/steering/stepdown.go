package steering

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

// Leaves reports whether this node is about to stop, or to hand leadership over.
func (s *Steerer) Leaves() bool { return s.stopping() || s.handOvers.Load() > 0 }

func (s *Steerer) stopping() bool {
	until := s.stopsUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// StepDown hands over if this node leads, and waits until the others no longer need its vote. It
// waits for limit at most. A leader may then take one more heartbeat for a last attempt.
func (s *Steerer) StepDown(ctx context.Context, limit time.Duration) {
	r := s.state.Raft()
	if r == nil || !raftconf.HasVote(r, s.state.ID()) {
		return
	}
	s.stopsUntil.Store(new(time.Now().Add(limit + s.cfg.TTL)))
	soon, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tried := false // there is one attempt, because the leader refuses every beat during it
	for ; soon.Err() == nil && s.state.Ended() == nil; wire.Pause(soon, nil, s.cfg.Pace/20) {
		others, majority := s.answeringVoters(soon, r)
		enough := min(majority, len(others))
		if 1+len(others) < majority || followOne(others, enough) {
			break
		}
		if r.State() == raft.Leader && !tried && followers(others, s.cfg.Self, r.CurrentTerm()) >= enough {
			tried = s.handOverToBest(soon, r, others)
		}
	}
	// The peers answered too slowly. An unchecked hand-over is still better than an election.
	if r.State() == raft.Leader && !tried {
		last, cancel := context.WithTimeout(ctx, s.cfg.Heartbeat)
		defer cancel()
		err := s.engine.HandOverToAny(last, r)
		s.cfg.Log.Debug(handOverOutcome(err), "reason", "this node is shutting down", "err", err)
	}
}

// answeringVoters returns the other voters that answer now, and the size of a majority.
func (s *Steerer) answeringVoters(ctx context.Context, r *raft.Raft) (others map[string]hello.Answer, majority int) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Heartbeat/2)
	defer cancel()
	peers, _ := s.mesh.HelloAll(ctx)
	others, voters := map[string]hello.Answer{}, raftconf.Voters(r)
	for _, id := range voters {
		if a := peers[raftconf.NodeOf(id)]; a.ID == string(id) && len(a.Servers) > 0 {
			others[raftconf.NodeOf(id)] = a
		}
	}
	return others, len(voters)/2 + 1
}

// followOne reports whether one of the nodes leads, intends to stay, and has enough followers.
func followOne(nodes map[string]hello.Answer, enough int) bool {
	for name, a := range nodes {
		if a.Leads && !a.Leaves && followers(nodes, name, a.Term) >= enough {
			return true
		}
	}
	return len(nodes) == 0
}

// followers counts the nodes that know the leader of a term. A node that has just started doesn't.
func followers(nodes map[string]hello.Answer, leader string, term uint64) (count int) {
	for _, a := range nodes {
		if a.Leader == leader && a.Term == term {
			count++
		}
	}
	return count
}

// handOverToBest hands over to the best possible successor among the nodes, and reports whether it
// tried.
func (s *Steerer) handOverToBest(ctx context.Context, r *raft.Raft, to map[string]hello.Answer) bool {
	names := slices.Sorted(maps.Keys(to))
	slices.SortStableFunc(names, s.byRank)
	for _, name := range names {
		if _, err := s.CheckSuccessor(ctx, r, name); err != nil {
			continue
		}
		err := s.Transfer(ctx, name)
		s.cfg.Log.Debug(handOverOutcome(err), "to", name, "reason", "this node is shutting down", "err", err)
		if !errors.Is(err, engine.ErrBehind) {
			return !errors.Is(err, engine.ErrHandingOver)
		}
	}
	return false
}

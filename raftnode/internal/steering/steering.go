// Package steering decides which node should lead, and when the leader hands over. Package engine
// carries out the hand-over. No safety property depends on these decisions.
//
// A leader hands over for five reasons:
//   - Another healthy node has a lower rank. A holder should not lead, because its crash would cost
//     an election on top of a lease. These hand-overs back off, so that leadership never circles.
//   - Its disk is slow, which delays every lease. It hands over at once to a node with a faster
//     disk.
//   - It doesn't reach a node that a peer reaches. That node would get no answer to its beats, and
//     be fenced although it is healthy. This hand-over doesn't wait either.
//   - A follower has no route to it ([Steerer.Rescue]).
//   - It is about to stop ([Steerer.StepDown]).
//
// For the first three reasons, leadership never goes to a node that reaches fewer nodes.
package steering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/logging"
	"github.com/solevip/solevip/raftnode/internal/mesh"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

// A node with a lower rank is a better leader.
const (
	rankArbiter = iota // never holds
	rankIdle           // a member that holds nothing now
	rankStandby        // commits would wait for an election before it could be replaced
	rankHolder
	rankDistant // every lease would depend on its link
)

const (
	firstBackoff = 2 * time.Second
	maxBackoff   = 5 * time.Minute
	maxLag       = 64 // entries that the next leader may lack
)

// Load describes the load from tenants.
type Load interface {
	LoadLevel() wire.Strain
	HasManyNodes() bool
}

// Parts are the things that a [Steerer] observes and controls.
type Parts struct {
	Engine  *engine.Engine
	Mesh    *mesh.Mesh
	Routes  *routing.Table
	Monitor *disk.StallMonitor
	Stalled <-chan struct{} // receives a token when a write stalls
	Load    Load
	Record  func() arbiter.Record // returns the newest record of the node's own cluster
}

// Steerer moves leadership away from one node. It is safe for concurrent use.
type Steerer struct {
	cfg      *nodeconf.Config
	state    *lifecycle.State
	engine   *engine.Engine
	mesh     *mesh.Mesh
	routes   *routing.Table
	monitor  *disk.StallMonitor
	load     Load
	record   func() arbiter.Record
	logLimit *logging.Limiter
	stalled  <-chan struct{}

	// A node sets these before it asks its peers. So if a leader hands over while its successor
	// stops, at least one of them knows of the other.
	handOvers  atomic.Int32              // hand-overs in progress
	stopsUntil atomic.Pointer[time.Time] // expires, because a stop can be canceled silently
}

// New returns a steerer. It acts by itself only while [Steerer.Run] runs.
func New(cfg *nodeconf.Config, state *lifecycle.State, p Parts) *Steerer {
	return &Steerer{
		cfg: cfg, state: state, engine: p.Engine, mesh: p.Mesh, routes: p.Routes, monitor: p.Monitor,
		stalled: p.Stalled, load: p.Load, record: p.Record, logLimit: logging.NewLimiter(logging.RepeatEvery),
	}
}

// Run hands leadership over whenever another node would lead better, until ctx ends.
func (s *Steerer) Run(ctx context.Context) {
	pace := s.cfg.Pace
	wait, led := firstBackoff, false
	var notBefore, last, missingSince time.Time
	asked := map[string]time.Time{}
	for ctx.Err() == nil {
		pause := pace + rand.N(pace/2)
		if !led && s.routes.AwaitLeader(ctx, s.cfg.Self) { // a follower has nothing to steer
			pause, missingSince = pause/2, time.Time{}
		}
		select {
		case <-time.After(pause):
		case <-s.mesh.PeerLost():
		case <-s.stalled:
		case <-ctx.Done():
		}
		r := s.state.Raft()
		leads := r != nil && r.State() == raft.Leader
		settled := leads && led // this node has led for a whole round
		led = leads
		now := time.Now()
		// Under load, slow writes may be the processor's fault.
		if leads && s.monitor.Slow() && s.load.LoadLevel() == wire.Calm {
			s.leaveSlowDisk(ctx, r, asked)
			continue
		}
		// Under load, a peer that seems unreachable is only slow.
		if settled && s.load.LoadLevel() == wire.Calm && s.improveReach(ctx, r) || !settled || now.Before(notBefore) {
			continue
		}
		to := s.lowerRanked(ctx, r)
		if to == "" {
			continue
		}
		// A missing node may be reloading. If it starts during the election, it finds no leader and
		// forces a second one (see package election). This hand-over can wait a ttl for it.
		missingSince = cmp.Or(missingSince, now)
		if now.Sub(missingSince) < s.cfg.TTL && !s.mesh.AllAnswer(ctx, s.cfg.Others()) {
			continue
		}
		missingSince = time.Time{}
		if now.Sub(last) > 2*maxBackoff {
			wait = firstBackoff
		}
		last, notBefore = now, now.Add(wait+rand.N(wait/2))
		wait = min(2*wait, maxBackoff)
		err := s.Transfer(ctx, to)
		s.cfg.Log.Info(handOverOutcome(err), "to", to, "reason", "a failover is faster if the Raft leader has no VIP, and is no synchronous standby or asynchronous member", "err", err)
	}
}

func (s *Steerer) rank(node string) int {
	if s.cfg.Peer(node).Arbiter {
		return rankArbiter
	}
	if s.cfg.Peer(node).Distant {
		return rankDistant
	}
	rank, r := rankIdle, s.record()
	for name, g := range r.Groups {
		if g.Holder.Node == node {
			return rankHolder
		}
		if g.Data.Standby == node || g.Data.Known() && r.Nodes[node].WhyIneligible(name) != "" { // that one may be about to stop
			rank = rankStandby
		}
	}
	return rank
}

// byRank orders nodes from the best leader to the worst.
func (s *Steerer) byRank(a, b string) int { return cmp.Compare(s.rank(a), s.rank(b)) }

// lowerRanked returns a healthy voter with a lower rank than this node's, or "".
func (s *Steerer) lowerRanked(ctx context.Context, r *raft.Raft) string {
	mine := s.rank(s.cfg.Self)
	if mine == rankArbiter {
		return ""
	}
	names := slices.DeleteFunc(s.cfg.Others(), func(p string) bool { return s.rank(p) >= mine })
	slices.SortStableFunc(names, s.byRank)
	for _, name := range names {
		if a, err := s.CheckSuccessor(ctx, r, name); !a.Slow && err == nil && !s.mesh.ReachesMoreThan(a) {
			return name
		}
	}
	return ""
}

// leaveSlowDisk hands over because this node's disk is slow. Without a better node it keeps
// leading, since a slow ledger is better than a useless election.
//
// The map asked records when each node was asked to start an election. A node is not asked twice
// for the same slow write. But no beat may get through while the disk stays slow, so after another
// slow write it is asked again, once an election would have ended.
func (s *Steerer) leaveSlowDisk(ctx context.Context, r *raft.Raft, asked map[string]time.Time) {
	maps.DeleteFunc(asked, func(_ string, at time.Time) bool { return time.Since(at) >= disk.SlowMemory })
	names := slices.DeleteFunc(s.cfg.Others(), func(name string) bool {
		at, was := asked[name]
		return was && (time.Since(at) < 4*s.cfg.Heartbeat || !s.monitor.SlowSince(at))
	})
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Or(asked[a].Compare(asked[b]), s.byRank(a, b)) })
	for _, name := range names {
		if a, err := s.CheckSuccessor(ctx, r, name); err != nil || !s.writesFaster(a, s.load.HasManyNodes()) && !s.recovered(a) || s.mesh.ReachesMoreThan(a) {
			continue
		}
		err := s.Transfer(ctx, name)
		s.cfg.Log.Warn(handOverOutcome(err), "to", name, "reason", fmt.Sprintf("this node's disk took longer than %v for a write, which delays lease renewals", s.cfg.Slow), "err", err)
		if err == nil || errors.Is(err, engine.ErrNotElected) {
			asked[name] = time.Now()
		}
		if !errors.Is(err, engine.ErrBehind) {
			return
		}
	}
	if s.engine.Leads() && s.logLimit.Allow("slow disk") {
		s.cfg.Log.Warn("this node's slow disk delays lease renewals, and no other node can become Raft leader", "slower_than", s.cfg.Slow)
	}
}

// writesFaster reports whether a peer's disk is worth a change of leader. Many tenants make a
// change costly. Also, if all arbiters lack processor time, the leader's writes always look
// slowest.
func (s *Steerer) writesFaster(peer hello.Answer, manyTenants bool) bool {
	return !peer.Slow && (!manyTenants || peer.Writes < s.cfg.Slow/10)
}

// recovered reports whether a peer's disk is fast now, even if it was slow recently, while this
// node's disk is still slow.
func (s *Steerer) recovered(peer hello.Answer) bool {
	reported := peer.Writes > 0 // an older release doesn't report its writes
	return reported && peer.Writes < s.cfg.Slow/10 && (s.monitor.Stalled() || s.monitor.WriteTime() >= s.cfg.Slow)
}

// improveReach hands over to a node that reaches all the nodes that this one does, and at least one
// more. It accepts a slow disk, which delays a lease but doesn't end it. It reports whether it
// tried.
func (s *Steerer) improveReach(ctx context.Context, r *raft.Raft) bool {
	cut := slices.DeleteFunc(s.cfg.Others(), func(name string) bool { return slices.Contains(s.mesh.Reached(), name) })
	if len(cut) == 0 || len(cut) == len(s.cfg.Others()) {
		return false
	}
	names := slices.DeleteFunc(s.cfg.Others(), func(name string) bool { return slices.Contains(cut, name) })
	slices.SortStableFunc(names, s.byRank)
	for _, name := range names {
		a, err := s.CheckSuccessor(ctx, r, name)
		more := slices.DeleteFunc(slices.Clone(cut), func(away string) bool { return !slices.Contains(a.Reaches, away) })
		if err != nil || len(more) == 0 || s.mesh.ReachesMoreThan(a) || s.mesh.AllAnswer(ctx, more) || !s.mesh.PeerReaches(ctx, name, more) {
			continue
		}
		// A reloading node may have started between the two tries. An election would delay its renewal.
		if s.mesh.AllAnswer(ctx, more) {
			continue
		}
		err = s.Transfer(ctx, name)
		s.cfg.Log.Warn(handOverOutcome(err), "to", name, "reason", "the new leader can reach "+strings.Join(more, ", ")+", and this node can't", "err", err)
		return true
	}
	return false
}

// Rescue hands over if a poll shows a stranded follower. The successor is a node that the follower
// reaches, and that can win the election without this node.
func (s *Steerer) Rescue(ctx context.Context, r *raft.Raft, peers map[string]hello.Answer) {
	if s.load.LoadLevel() != wire.Calm { // under load, a leader that seems unreachable is only slow
		return
	}
	voters := raftconf.VoterNames(raftconf.Servers(r))
	names := slices.Sorted(maps.Keys(peers))
	slices.SortStableFunc(names, s.byRank)
	for _, follower := range names {
		if a := peers[follower]; !a.Stranded || a.Leader != s.cfg.Self {
			continue
		}
		for _, to := range names {
			votes := slices.DeleteFunc(slices.Clone(peers[to].Reaches), func(name string) bool { return name == s.cfg.Self || !slices.Contains(voters, name) })
			if to == follower || 1+len(votes) <= len(voters)/2 || !s.mesh.PeerReaches(ctx, follower, []string{to}) || !s.mesh.PeerReaches(ctx, to, votes) {
				continue
			}
			err := s.Transfer(ctx, to)
			s.cfg.Log.Warn(handOverOutcome(err), "to", to, "reason", follower+" can't connect to this node", "err", err)
			return
		}
	}
}

// CheckSuccessor returns a node's answer, and an error if it can't lead next. A successor must
// answer, vote, follow this node, have the log, and accept new entries. A slow disk is no error,
// although such a node should not lead.
func (s *Steerer) CheckSuccessor(ctx context.Context, r *raft.Raft, name string) (a hello.Answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Heartbeat/2)
	defer cancel()
	if !s.mesh.Has(name) {
		return a, fmt.Errorf("%q is not a peer of this node", name)
	}
	if err := s.mesh.Call(ctx, name, wire.AskHello, nil, &a); err != nil {
		return a, err
	}
	voter := raftconf.HasVote(r, raft.ServerID(a.ID))
	_, waited := s.engine.Transport().Progress(raft.ServerID(a.ID), r.CurrentTerm())
	switch {
	case !voter:
		return a, fmt.Errorf("%s doesn't vote", a.ID)
	case a.LostEntries:
		return a, fmt.Errorf("%w: %s's disk was rolled back", engine.ErrBehind, name)
	case a.Leaves && !s.stopping():
		return a, fmt.Errorf("%w: %s is shutting down", engine.ErrBehind, name)
	case a.Leader != s.cfg.Self:
		return a, fmt.Errorf("%w: %s is not a Raft follower of this node", engine.ErrBehind, name)
	case a.Last+maxLag < r.LastIndex():
		return a, fmt.Errorf("%w: %s has the log up to %d of %d", engine.ErrBehind, name, a.Last, r.LastIndex())
	case waited >= s.cfg.Heartbeat:
		return a, fmt.Errorf("%w: %s has not acknowledged an entry for %v", engine.ErrBehind, name, waited.Round(time.Millisecond))
	}
	return a, nil
}

// Transfer hands leadership to a node that passes [Steerer.CheckSuccessor].
func (s *Steerer) Transfer(ctx context.Context, to string) error {
	r := s.state.Raft()
	if r == nil || r.State() != raft.Leader {
		return fmt.Errorf("transfer leadership to %s: %w", to, engine.ErrNotLeader)
	}
	s.handOvers.Add(1)
	defer s.handOvers.Add(-1)
	if _, err := s.CheckSuccessor(ctx, r, to); err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", to, err)
	}
	for _, srv := range raftconf.Servers(r) {
		if raftconf.NodeOf(srv.ID) != to || srv.Suffrage != raft.Voter {
			continue
		}
		if err := s.engine.HandOverTo(ctx, r, srv.ID); err != nil {
			return fmt.Errorf("transfer leadership to %s: %w", to, err)
		}
		return nil
	}
	return fmt.Errorf("transfer leadership to %s: not a voter", to)
}

// handOverOutcome returns the log message for the result of a hand-over.
func handOverOutcome(err error) string {
	if err != nil {
		return "could not transfer Raft leadership"
	}
	return "Raft leadership transferred"
}

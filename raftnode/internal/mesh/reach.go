package mesh

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/rejection"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/paths"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// A voter counts as reached for this long after its last answer. That outlasts two lost polls, or a
// reload.
const (
	seatHeartbeats = 8
	leastSeatTime  = 4 * time.Second
)

// reach records which nodes answered the last poll. An answer needs both directions of a path, as a
// beat does.
type reach struct {
	fewer  chan struct{} // receives a token when a node stops answering
	losses atomic.Uint64 // how often the last answering nodes fell silent

	mu    sync.Mutex
	last  []string
	disks []problem.Problem // of the nodes in last
	// votes has the time at which each disk last answered as a voter. It is nil before the first
	// poll.
	votes map[raft.ServerID]time.Time
}

func (r *reach) note(answered map[string]hello.Answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.last
	r.last = slices.Sorted(maps.Keys(answered))
	if r.votes == nil {
		r.votes = map[raft.ServerID]time.Time{}
	}
	r.disks = nil
	for _, name := range r.last {
		a := answered[name]
		if !a.Disk.IsZero() {
			r.disks = append(r.disks, a.Disk)
		}
		if len(a.Servers) > 0 && a.Abstains == "" && !a.LostEntries {
			r.votes[raft.ServerID(a.ID)] = time.Now()
		}
	}
	if len(was) > 0 && len(answered) == 0 {
		r.losses.Add(1)
	}
	if slices.ContainsFunc(was, func(name string) bool { return !slices.Contains(r.last, name) }) {
		select {
		case r.fewer <- struct{}{}:
		default:
		}
	}
}

// Poll is [Mesh.HelloAll] within a heartbeat, and records which nodes answered.
func (m *Mesh) Poll(ctx context.Context) (map[string]hello.Answer, map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Heartbeat)
	defer cancel()
	peers, errs := m.HelloAll(ctx)
	m.reach.note(peers)
	for _, name := range m.cfg.Others() {
		why := ""
		if rejection.Is(errs[name]) {
			why = wire.Explain(errs[name]).String()
		}
		m.book.Refused(name, why)
	}
	return peers, errs
}

// Reached returns the sorted names of the nodes that answered the last poll. The caller must not
// change the slice.
func (m *Mesh) Reached() []string {
	m.reach.mu.Lock()
	defer m.reach.mu.Unlock()
	return m.reach.last
}

// DiskProblems returns the full disks that the nodes reported in the last poll. The caller must not
// change the slice.
func (m *Mesh) DiskProblems() []problem.Problem {
	m.reach.mu.Lock()
	defer m.reach.mu.Unlock()
	return m.reach.disks
}

// PeerLost returns a channel that receives a token when a node stops answering the polls.
func (m *Mesh) PeerLost() <-chan struct{} { return m.reach.fewer }

// Isolations returns how often this node has lost contact with all its peers.
func (m *Mesh) Isolations() uint64 { return m.reach.losses.Load() }

// Seats returns the voters, and whether this node reaches each one directly. It returns nil before
// the first poll. This node counts as reached if it is admitted.
func (m *Mesh) Seats(servers []raft.Server, admitted bool) (out []arbiter.Seat) {
	fresh := max(leastSeatTime, seatHeartbeats*m.cfg.Heartbeat)
	m.reach.mu.Lock()
	defer m.reach.mu.Unlock()
	if m.reach.votes == nil {
		return nil
	}
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		at, answered := m.reach.votes[s.ID]
		reached := answered && time.Since(at) < fresh || s.ID == m.state.ID() && admitted
		out = append(out, arbiter.Seat{Name: raftconf.NodeOf(s.ID), Node: raftconf.NodeOf(s.ID), Reached: reached})
	}
	slices.SortFunc(out, func(a, b arbiter.Seat) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// ReachesMoreThan reports whether this node reaches a node that a peer doesn't. It returns false if
// the peer doesn't report which nodes it reaches.
func (m *Mesh) ReachesMoreThan(peer hello.Answer) bool {
	return len(peer.Reaches) > 0 && slices.ContainsFunc(m.Reached(), func(name string) bool {
		return name != raftconf.NodeOf(peer.ID) && !slices.Contains(peer.Reaches, name)
	})
}

// AllAnswer reports whether all the named nodes answer now. One may have started since the last
// poll.
func (m *Mesh) AllAnswer(ctx context.Context, names []string) bool {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Heartbeat/2)
	defer cancel()
	return !slices.ContainsFunc(names, func(name string) bool {
		l, known := m.links[name]
		return !known || l.Call(ctx, wire.AskHello, nil, nil) != nil
	})
}

// PeerReaches asks a peer to try the named nodes now. Its last poll is up to two paces old, and a
// node that is being reloaded answers nobody.
func (m *Mesh) PeerReaches(ctx context.Context, peer string, names []string) bool {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Heartbeat/2)
	defer cancel()
	var all bool
	err := m.links[peer].Call(ctx, AskReach, names, &all)
	return err == nil && all
}

// HandleReach answers [AskReach].
func (m *Mesh) HandleReach(ctx context.Context, body json.RawMessage) (bool, error) {
	var names []string
	if err := json.Unmarshal(body, &names); err != nil {
		return false, reply.Denied("%v", err)
	}
	return m.AllAnswer(ctx, names), nil
}

// NotePaths records the path reports of a poll, and logs the faults that have lasted.
func (m *Mesh) NotePaths(ctx context.Context, peers map[string]hello.Answer) {
	reports := map[string]paths.Report{}
	for name, a := range peers {
		reports[name] = a.Paths
	}
	to, _ := m.routes.Route()
	var leader hello.Answer
	if to.Via != "" {
		leader, _ = m.helloBy(ctx, to) // without an answer there is no report
	}
	m.book.Round(time.Now(), reports, to.Leader, leader.Paths)
	if all := m.book.Problems(); len(all) > 0 && m.logLimit.Allow("paths") {
		for _, p := range all {
			m.cfg.Log.Warn("a node can't connect to another node", "problem", p.String())
		}
	}
}

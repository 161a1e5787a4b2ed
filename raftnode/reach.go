package raftnode

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// reach is which nodes answered when this one asked around last. An answer needs both directions of
// a path, as a beat does.
type reach struct {
	fewer chan struct{} // has a token when somebody answers no more
	mu    sync.Mutex
	last  []string
	votes map[raft.ServerID]time.Time // when each disk last answered that it votes; nil before the first round

	losses atomic.Uint64 // how often the last nodes that had answered fell silent
}

func newReach() reach { return reach{fewer: make(chan struct{}, 1)} }

func (r *reach) note(answered map[string]introduction) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.last
	r.last = slices.Sorted(maps.Keys(answered))
	if r.votes == nil {
		r.votes = map[raft.ServerID]time.Time{}
	}
	for _, i := range answered {
		if len(i.Servers) > 0 && i.Waits == "" && !i.Lapsed {
			r.votes[raft.ServerID(i.ID)] = time.Now()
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

func (r *reach) names() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// A voter keeps its seat for so long after its last answer. That outlasts two lost rounds, or a reload.
const (
	seatHeartbeats = 8
	leastSeatTime  = 4 * time.Second
)

// seats are the voters, and whether this node reaches them itself; nil until it has asked them.
func (n *Node) seats(servers []raft.Server, admitted bool) (out []arbiter.Seat) {
	fresh := max(leastSeatTime, seatHeartbeats*n.timing.Heartbeat)
	n.reach.mu.Lock()
	defer n.reach.mu.Unlock()
	if n.reach.votes == nil {
		return nil
	}
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		at, answered := n.reach.votes[s.ID]
		reached := answered && time.Since(at) < fresh || s.ID == n.store.id() && admitted
		out = append(out, arbiter.Seat{Name: nodeOf(s.ID), Node: nodeOf(s.ID), Reached: reached})
	}
	slices.SortFunc(out, func(a, b arbiter.Seat) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// beyond names the nodes that this one reaches and another one doesn't.
func (n *Node) beyond(other introduction) []string {
	if len(other.Reaches) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(n.reach.names()), func(name string) bool {
		return name == nodeOf(raft.ServerID(other.ID)) || slices.Contains(other.Reaches, name)
	})
}

// bridge hands leadership to a node that reaches all that this one does, and one more. Its disk may be
// slow: that delays a lease, and doesn't end it. It reports whether it tried.
func (n *Node) bridge(ctx context.Context, r *raft.Raft) bool {
	cut := slices.DeleteFunc(n.opt.others(), func(name string) bool { return slices.Contains(n.reach.names(), name) })
	if len(cut) == 0 || len(cut) == len(n.links) {
		return false
	}
	names := slices.DeleteFunc(n.opt.others(), func(name string) bool { return slices.Contains(cut, name) })
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(n.rank(a), n.rank(b)) })
	for _, name := range names {
		i, err := n.fit(ctx, r, name)
		more := slices.DeleteFunc(slices.Clone(cut), func(away string) bool { return !slices.Contains(i.Reaches, away) })
		if err != nil || len(more) == 0 || len(n.beyond(i)) > 0 || n.answers(ctx, more) || !n.stillReaches(ctx, name, more) {
			continue
		}
		err = n.TransferLeadership(ctx, name)
		n.log.Warn(handOverOutcome(err), "to", name, "reason", "it reaches "+strings.Join(more, ", ")+", and this node doesn't", "err", err)
		return true
	}
	return false
}

// answers reports whether all of those nodes answer after all: one may have started a moment ago.
func (n *Node) answers(ctx context.Context, names []string) bool {
	ctx, cancel := context.WithTimeout(ctx, n.timing.Heartbeat/2)
	defer cancel()
	return !slices.ContainsFunc(names, func(name string) bool {
		l, known := n.links[name]
		return !known || l.Call(ctx, wire.AskHello, nil, nil) != nil
	})
}

// askReach has a node say whether the nodes that are named answer it now.
const askReach = "reach"

// stillReaches has a peer try those nodes: what it says of them is up to two paces old, and a node that
// is being reloaded answers nobody. An older release can't try, and is believed.
func (n *Node) stillReaches(ctx context.Context, peer string, names []string) bool {
	ctx, cancel := context.WithTimeout(ctx, n.timing.Heartbeat/2)
	defer cancel()
	var all bool
	err := n.links[peer].Call(ctx, askReach, names, &all)
	return all || wire.Refused(err)
}

func (n *Node) reachFor(ctx context.Context, body json.RawMessage) (bool, error) {
	var names []string
	if err := json.Unmarshal(body, &names); err != nil {
		return false, reply.Denied("%v", err)
	}
	return n.answers(ctx, names), nil
}

package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/raftrpc"
)

// A hand-over follows section 3.10 of the Raft dissertation. The leader stops appending, waits
// until the successor has the whole log, and asks it to start an election. Each step has a time
// limit.
//
// Raft's own LeadershipTransfer is never called. After one call times out, the next can block until
// the process ends, and the node then refuses every entry (hashicorp/raft issue 696).

var (
	// ErrNotLeader means that this node can't hand over, because it doesn't lead.
	ErrNotLeader = errors.New("this node is not the Raft leader")
	// ErrBehind means that a node is up, and is expected to catch up soon.
	ErrBehind = errors.New("not ready yet")
	// ErrHandingOver means that a hand-over is already in progress.
	ErrHandingOver = errors.New("a Raft leadership transfer is in progress")
	// ErrNotElected is the only failure after which the successor may have started an election.
	ErrNotElected = errors.New("the chosen node didn't become Raft leader in time")
)

// handOverPoll is how often a hand-over checks whether its step is done.
const handOverPoll = time.Millisecond

// HandOverTo makes a voter the leader. Entries are paused only after the voter has caught up once,
// so a voter that acknowledges nothing delays no beat.
func (e *Engine) HandOverTo(ctx context.Context, r *raft.Raft, to raft.ServerID) error {
	h := handOver{
		raft: r, term: r.CurrentTerm(), self: e.state.ID(), to: to, heartbeat: e.cfg.Heartbeat,
		trans: e.Transport(), gate: &e.gate, monitor: e.parts.Checks.Monitor, spawn: e.parts.Port.Go,
	}
	last := r.LastIndex()
	soon, cancel := context.WithTimeout(ctx, e.cfg.Heartbeat)
	defer cancel()
	if err := h.until(soon, func() bool { return h.acknowledged(last) }); err != nil {
		return fmt.Errorf("%s hasn't acknowledged entry %d: %w", raftconf.NodeOf(to), last, err)
	}
	// A caller that gives up must not end the pause while the election is under way.
	done := make(chan error, 1)
	if !h.spawn(func() { done <- h.run(e.ctx) }) {
		return ErrNotLeader
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// HandOverToAny hands over to the voter with the longest log, without asking for its health.
func (e *Engine) HandOverToAny(ctx context.Context, r *raft.Raft) error {
	var best raft.ServerID
	var longest uint64
	for _, s := range raftconf.Servers(r) {
		has, waited := e.Transport().Progress(s.ID, r.CurrentTerm())
		if s.Suffrage == raft.Voter && has > longest && waited < e.cfg.Heartbeat {
			best, longest = s.ID, has
		}
	}
	if best == "" {
		return errors.New("no other voter acknowledges entries")
	}
	return e.HandOverTo(ctx, r, best)
}

// handOver is one attempt by the leader of a term.
type handOver struct {
	raft      *raft.Raft
	term      uint64
	self, to  raft.ServerID
	heartbeat time.Duration

	trans   *raftrpc.Transport
	gate    *gate
	monitor *disk.StallMonitor
	spawn   func(func()) bool // runs a goroutine, unless the node is closing
}

// run takes the steps during which entries are refused. Once the leader's own entries are done,
// they last two heartbeats at most.
func (h handOver) run(ctx context.Context) error {
	if !h.gate.setPaused(true) {
		return ErrHandingOver
	}
	defer h.gate.setPaused(false)
	for _, step := range []struct {
		heartbeats time.Duration
		take       func(context.Context) error
	}{{2, h.drain}, {1, h.callElection}, {1, h.awaitDefeat}} {
		ctx, cancel := context.WithTimeout(ctx, step.heartbeats*h.heartbeat)
		err := step.take(ctx)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// drain waits until the log stops growing. An entry whose proposer gave up may still be on its way
// to the disk. A stalled write is not awaited: no follower has its entries, so the successor can win
// without them.
func (h handOver) drain(ctx context.Context) error {
	if err := h.until(ctx, func() bool { return h.gate.empty() && !h.monitor.Appending() || h.monitor.Stalled() }); err != nil {
		return fmt.Errorf("this node still has uncommitted entries: %w", err)
	}
	return nil
}

// callElection sends TimeoutNow when the successor has the whole log.
func (h handOver) callElection(ctx context.Context) error {
	if err := h.until(ctx, func() bool { return h.acknowledged(h.raft.LastIndex()) }); err != nil {
		return fmt.Errorf("%s hasn't acknowledged the whole log: %w", raftconf.NodeOf(h.to), err)
	}
	self := []byte(h.self)
	req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}}
	answer := make(chan error, 1)
	h.spawn(func() { answer <- h.trans.TimeoutNow(h.to, raft.ServerAddress(h.to), req, &raft.TimeoutNowResponse{}) })
	var err error
	select {
	case err = <-answer:
	case <-ctx.Done():
		err = errNoResult
	}
	if err != nil && h.leads() {
		return fmt.Errorf("%w: %w", ErrNotElected, err)
	}
	return nil
}

// awaitDefeat waits until the successor's election has ended this node's term. Raft can't notice
// that while its disk is stalled. The step then takes its full time, because a second hand-over
// during the election would split the vote.
func (h handOver) awaitDefeat(ctx context.Context) error {
	if err := h.until(ctx, func() bool { return false }); !errors.Is(err, ErrNotLeader) && !h.monitor.Stalled() {
		return ErrNotElected
	}
	return nil
}

// until waits for a condition. It returns ErrNotLeader if the term ends first, and ErrBehind if ctx
// ends first.
func (h handOver) until(ctx context.Context, done func() bool) error {
	for ; h.leads(); wire.Pause(ctx, nil, handOverPoll) {
		switch {
		case ctx.Err() != nil:
			return ErrBehind
		case done():
			return nil
		}
	}
	return ErrNotLeader
}

func (h handOver) leads() bool {
	return h.raft.State() == raft.Leader && h.raft.CurrentTerm() == h.term
}

func (h handOver) acknowledged(index uint64) bool {
	has, _ := h.trans.Progress(h.to, h.term)
	return has >= index
}

// gate counts the entries that the leader is appending, and admits none during a hand-over.
type gate struct {
	mu       sync.Mutex
	paused   bool
	inFlight int
}

func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.paused {
		g.inFlight++
	}
	return !g.paused
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight--
}

func (g *gate) empty() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inFlight == 0
}

// setPaused reports whether the state changed.
func (g *gate) setPaused(paused bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	was := g.paused
	g.paused = paused
	return was != paused
}

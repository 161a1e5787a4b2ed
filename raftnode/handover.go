package raftnode

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// A leader hands over as the Raft dissertation has it (section 3.10). It stops appending, waits
// until the successor has the whole log, and tells it to start an election. Each step has a time
// limit.
//
// Raft's own LeadershipTransfer is never called. After one that timed out, the next can block for
// the life of the process, and the node then refuses every entry (hashicorp/raft issue 696).

var (
	errHandingOver = errors.New("leadership is being handed over")
	// errNotElected is the only failure after which the successor may have started an election.
	errNotElected = errors.New("it was asked to start an election, and didn't take over in time")
)

// handOverPoll is how often a hand-over checks whether its step is done.
const handOverPoll = time.Millisecond

// intake counts the entries that this leader is appending, and admits none during a hand-over.
type intake struct {
	mu       sync.Mutex
	paused   bool
	underway int
}

func (i *intake) enter() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.paused {
		i.underway++
	}
	return !i.paused
}

func (i *intake) leave() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.underway--
}

func (i *intake) empty() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.underway == 0
}

// setPaused reports whether the state changed.
func (i *intake) setPaused(paused bool) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	was := i.paused
	i.paused = paused
	return was != paused
}

// commit appends an entry as the leader, and waits until it is applied. Every entry must go this
// way: one that is appended during a hand-over makes the successor lose its election.
func (n *Node) commit(ctx context.Context, limit time.Duration, appendEntry func() raft.Future) error {
	if !n.intake.enter() {
		return reply.Nothing("%v", errHandingOver)
	}
	defer n.intake.leave()
	return judge(await(appendEntry(), limit, ctx.Done()))
}

// barrier returns when an entry that was appended after the call is applied.
func (n *Node) barrier(ctx context.Context, r *raft.Raft, limit time.Duration) error {
	return n.commit(ctx, limit, func() raft.Future { return r.Barrier(limit) })
}

// handOverTo makes a voter the leader. A voter that doesn't acknowledge the log costs no beat,
// because entries are refused only after it has caught up once.
func (n *Node) handOverTo(ctx context.Context, r *raft.Raft, to raft.ServerID) error {
	h := handOver{node: n, raft: r, trans: n.transport(), term: r.CurrentTerm(), to: to}
	last := r.LastIndex()
	soon, cancel := context.WithTimeout(ctx, n.timing.Heartbeat)
	defer cancel()
	if err := h.until(soon, func() bool { return h.acknowledged(last) }); err != nil {
		return fmt.Errorf("%s hasn't acknowledged entry %d: %w", nodeOf(to), last, err)
	}
	// A caller that gives up must not end the pause while the election is under way.
	done := make(chan error, 1)
	if !n.port.spawn(func() { done <- h.run(n.life) }) {
		return ErrNotLeader
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// handOverToAny hands over to the voter with the longest log, without asking how it is.
func (n *Node) handOverToAny(ctx context.Context, r *raft.Raft) error {
	var best raft.ServerID
	var longest uint64
	for _, s := range r.GetConfiguration().Configuration().Servers {
		has, waited := n.transport().progress.of(s.ID, r.CurrentTerm())
		if s.Suffrage == raft.Voter && has > longest && waited < n.timing.Heartbeat {
			best, longest = s.ID, has
		}
	}
	if best == "" {
		return errors.New("no other voter acknowledges entries")
	}
	return n.handOverTo(ctx, r, best)
}

// handOver is one attempt by the leader of a term.
type handOver struct {
	node  *Node
	raft  *raft.Raft
	trans *patient
	term  uint64
	to    raft.ServerID
}

// run takes the steps during which entries are refused. When the leader's own entries are done,
// that lasts two heartbeats at most.
func (h handOver) run(ctx context.Context) error {
	n := h.node
	if !n.intake.setPaused(true) {
		return errHandingOver
	}
	defer n.intake.setPaused(false)
	for _, step := range []struct {
		heartbeats time.Duration
		take       func(context.Context) error
	}{{2, h.drain}, {1, h.callElection}, {1, h.awaitDefeat}} {
		ctx, cancel := context.WithTimeout(ctx, step.heartbeats*n.timing.Heartbeat)
		err := step.take(ctx)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// drain waits until the log grows no more. An entry whose proposer gave up may still be on its way
// to the disk.
func (h handOver) drain(ctx context.Context) error {
	if err := h.until(ctx, func() bool { return h.node.intake.empty() && !h.node.guard.writing() }); err != nil {
		return fmt.Errorf("this node's entries are still under way: %w", err)
	}
	return nil
}

// callElection sends TimeoutNow when the successor has the whole log.
func (h handOver) callElection(ctx context.Context) error {
	if err := h.until(ctx, func() bool { return h.acknowledged(h.raft.LastIndex()) }); err != nil {
		return fmt.Errorf("%s hasn't acknowledged the whole log: %w", nodeOf(h.to), err)
	}
	self := []byte(h.node.store.id())
	req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}}
	answer := make(chan error, 1)
	h.node.port.spawn(func() { answer <- h.trans.TimeoutNow(h.to, raft.ServerAddress(h.to), req, &raft.TimeoutNowResponse{}) })
	var err error
	select {
	case err = <-answer:
	case <-ctx.Done():
		err = errNoResult
	}
	if err != nil && h.leads() {
		return fmt.Errorf("%w: %w", errNotElected, err)
	}
	return nil
}

// awaitDefeat waits until the successor's election has ended this node's term.
func (h handOver) awaitDefeat(ctx context.Context) error {
	if err := h.until(ctx, func() bool { return false }); !errors.Is(err, ErrNotLeader) {
		return errNotElected
	}
	return nil
}

// until waits for a condition. It fails with ErrNotLeader when the term ends, and with errBehind
// when ctx does.
func (h handOver) until(ctx context.Context, done func() bool) error {
	for ; h.leads(); wire.Pause(ctx, nil, handOverPoll) {
		switch {
		case ctx.Err() != nil:
			return errBehind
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
	has, _ := h.trans.progress.of(h.to, h.term)
	return has >= index
}

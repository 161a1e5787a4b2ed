// Package engine runs the Raft library on a node's disk and port. It starts and stops Raft, appends
// the leader's entries, and carries out hand-overs of leadership.
//
// Its callers decide when to start, what to append, and who should lead.
package engine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/logging"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/raftrpc"
	"github.com/solevip/solevip/raftnode/internal/replica"
	"github.com/solevip/solevip/raftnode/internal/reply"
	"github.com/solevip/solevip/raftnode/internal/transport"
)

// These settings of Raft don't depend on the ttl. A node beats a few times per ttl, so the log
// grows by about 300,000 small entries a day, while the record stays small. Snapshots are frequent,
// because the log's file is mapped and therefore locked in a member's memory. Also, an entry on
// shared arbiters has hundreds of beats, and a restart applies all entries since the snapshot.
const (
	SnapshotEvery   = time.Minute
	snapshotEntries = 1024
	MaxAppend       = 64
)

// Parts are the things that Raft runs on.
type Parts struct {
	Store   *disk.Store
	Machine raft.FSM
	Port    *transport.Port
	Checks  raftrpc.Checks
	Go      func(func()) // runs a goroutine that the node waits for
}

// Engine runs one node's Raft. It is safe for concurrent use.
type Engine struct {
	ctx   context.Context // ends when the node closes
	cfg   *nodeconf.Config
	state *lifecycle.State
	parts Parts
	gate  gate

	// Start sets these two before it publishes Raft in state.
	streams atomic.Pointer[transport.Streams]
	trans   atomic.Pointer[raftrpc.Transport]
}

// New returns an engine whose Raft has not started yet. Its goroutines and waits end with ctx.
func New(ctx context.Context, cfg *nodeconf.Config, state *lifecycle.State, parts Parts) *Engine {
	return &Engine{ctx: ctx, cfg: cfg, state: state, parts: parts}
}

// Start starts Raft on the disk. If ids is not nil, it first forms a ledger of these servers.
func (e *Engine) Start(ids []string) error {
	conf, store, monitor := e.raftConfig(), e.parts.Store, e.parts.Checks.Monitor
	streams := transport.NewStreams(e.ctx, e.parts.Port, store.ID())
	trans := raftrpc.New(e.ctx, e.cfg, e.state, e.parts.Checks, streams, conf.Logger)
	if ids != nil {
		if err := store.Bootstrap(ids, conf, trans); err != nil {
			return errors.Join(err, trans.Close())
		}
	}
	logs, err := disk.NewLog(e.ctx, monitor)
	if err != nil {
		return errors.Join(err, trans.Close())
	}
	machine := logs.TrackRestores(e.parts.Machine, store.Snapshots())
	var r *raft.Raft
	err = disk.SurviveExit(func() (err error) {
		r, err = raft.NewRaft(conf, machine, logs, monitor, store.Snapshots(), trans)
		return err
	})
	if err != nil {
		return errors.Join(fmt.Errorf("ledger: %w", err), e.state.Ended(), trans.Close())
	}
	trans.Attach(r, logs)
	e.parts.Go(trans.Receive)
	e.streams.Store(streams)
	e.trans.Store(trans)
	// The disk may have failed meanwhile, or the node may have closed and found no Raft to stop.
	if ended := e.state.SetRaft(r); ended {
		return e.Stop()
	}
	return nil
}

func (e *Engine) raftConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = e.state.ID()
	conf.HeartbeatTimeout, conf.ElectionTimeout = e.cfg.Heartbeat, e.cfg.Heartbeat
	conf.LeaderLeaseTimeout, conf.CommitTimeout = e.cfg.Lease, e.cfg.Commit
	conf.MaxAppendEntries, conf.TrailingLogs = MaxAppend, disk.TrailingEntries
	conf.SnapshotInterval, conf.SnapshotThreshold = SnapshotEvery, snapshotEntries
	conf.NoLegacyTelemetry = true
	// Without a buffer, the leader's loop either takes a proposal or certainly doesn't.
	conf.BatchApplyCh = false
	// A removed node keeps asking for admission. It can't win an election.
	conf.ShutdownOnRemove = false
	conf.Logger = logging.ForRaft(e.cfg.Log)
	return conf
}

// Stop shuts Raft down. It waits for that, unless the disk has failed and may hang.
func (e *Engine) Stop() error {
	now := e.state.Facts()
	if now.Raft == nil {
		return nil
	}
	done := now.Raft.Shutdown()
	if !DiskMayHang(now.Failure) {
		if err := await(done, e.cfg.Stall+time.Second, nil); err != nil {
			return fmt.Errorf("stop Raft: %w", err)
		}
	}
	return e.Transport().Close()
}

// DiskMayHang reports whether a node's failure makes it unsafe to wait for its disk. The disk of a
// diverged replica works.
func DiskMayHang(failure error) bool {
	return failure != nil && !errors.Is(failure, replica.ErrDiverged)
}

// Transport returns Raft's transport. It is not nil once the node's state has a Raft.
func (e *Engine) Transport() *raftrpc.Transport { return e.trans.Load() }

// Deliver passes an accepted Raft stream to Raft, or closes it if Raft has not started or waits
// for a hanging disk. Each retry of the leader would otherwise leave a stream that nobody reads.
func (e *Engine) Deliver(c net.Conn) {
	s := e.streams.Load()
	if s == nil || e.parts.Checks.Monitor.Hangs() {
		c.Close()
		return
	}
	s.Deliver(c)
}

// Leads reports whether this node acts as the leader. Raft stays in the leader state while it waits
// for a stalled disk, even after the others have elected a successor.
func (e *Engine) Leads() bool {
	r := e.state.Raft()
	return r != nil && r.State() == raft.Leader && !e.parts.Checks.Monitor.Stalled()
}

// Leader returns the name of the leader that Raft knows, or "" if it knows none that can serve.
func (e *Engine) Leader() string {
	now := e.state.Facts()
	if now.Raft == nil || now.Failure != nil {
		return ""
	}
	_, id := now.Raft.LeaderWithID()
	if id == e.state.ID() && !e.Leads() {
		return ""
	}
	return raftconf.NodeOf(id)
}

// AllFollow reports whether every other voter has accepted entries from this node in its present
// term. Raft must have started.
func (e *Engine) AllFollow() bool {
	r := e.state.Raft()
	return !slices.ContainsFunc(raftconf.Voters(r), func(id raft.ServerID) bool {
		has, _ := e.Transport().Progress(id, r.CurrentTerm())
		return has == 0 && id != e.state.ID()
	})
}

// Leading returns Raft and the time limit for a request, or an error if this node doesn't lead.
func (e *Engine) Leading(ctx context.Context) (*raft.Raft, time.Duration, error) {
	if err := e.state.Ended(); err != nil {
		return nil, 0, reply.Nothing("%v", err)
	}
	if !e.Leads() {
		return nil, 0, reply.Nothing("%s is not the Raft leader", e.cfg.Self)
	}
	limit := proposal.MaxBudget
	if until, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(until))
	}
	if limit <= 0 {
		return nil, 0, reply.Nothing("the request has expired")
	}
	return e.state.Raft(), limit, nil
}

// Commit appends an entry as the leader, and waits until it is applied. Every entry must go through
// Commit, because one that is appended during a hand-over makes the successor lose its election.
func (e *Engine) Commit(ctx context.Context, limit time.Duration, appendEntry func() raft.Future) error {
	if !e.gate.enter() {
		return reply.Nothing("%v", ErrHandingOver)
	}
	defer e.gate.leave()
	return classify(await(appendEntry(), limit, ctx.Done()))
}

// Apply commits an entry of commands, and returns the state machine's response.
func (e *Engine) Apply(ctx context.Context, r *raft.Raft, limit time.Duration, data []byte) (any, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A closing node waits for this call, and Raft may never answer it.
	defer context.AfterFunc(e.ctx, cancel)()
	var f raft.ApplyFuture
	if err := e.Commit(ctx, limit, func() raft.Future {
		marks := e.parts.Checks.Marks.Extension(r, e.state.ID())
		f = r.ApplyLog(raft.Log{Data: data, Extensions: marks}, limit)
		return f
	}); err != nil {
		return nil, err
	}
	return f.Response(), nil
}

// Barrier commits an empty entry. When it returns, all earlier entries are applied.
func (e *Engine) Barrier(ctx context.Context, r *raft.Raft, limit time.Duration) error {
	return e.Commit(ctx, limit, func() raft.Future { return r.Barrier(limit) })
}

// classify separates the errors after which an entry is certainly not in the log from those with an
// unknown outcome.
func classify(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout):
		return reply.Nothing("%v", err)
	}
	// ErrRaftShutdown is an unknown outcome. Raft also returns it for a committed entry that it no
	// longer applies (hashicorp/raft, processLogs).
	return &wire.Error{Code: wire.Unknown, Text: err.Error()}
}

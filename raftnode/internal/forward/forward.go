// Package forward is the proposer's side of proposals and reads. It sends them to whichever node
// leads, retries where that is safe, and follows the records that the leader pushes.
//
// It appends nothing to the log. Package commit is the leader's side.
package forward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/feed"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/commit"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/mesh"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

// maxUnbatched is how many commands in flight are sent one by one, so that none waits for another.
// A node that moves thousands of groups sends the rest in batches.
const maxUnbatched = 16

// Local commits proposals and reads while this node leads.
type Local interface {
	Propose(ctx context.Context, cmd arbiter.Command, encoded []byte) (wire.Agreed, error)
	Read(ctx context.Context, cluster string) (wire.Agreed, error)
}

// Parts are the things that a [Forwarder] uses.
type Parts struct {
	Mesh   *mesh.Mesh
	Routes *routing.Table
	Local  Local
	Feed   *feed.Feed   // receives the records from answers and pushes
	Go     func(func()) // runs a goroutine that the node waits for
}

// Forwarder takes one node's requests to the leader. It is safe for concurrent use.
type Forwarder struct {
	ctx    context.Context // ends when the node closes
	cfg    *nodeconf.Config
	state  *lifecycle.State
	mesh   *mesh.Mesh
	routes *routing.Table
	local  Local
	feed   *feed.Feed

	batchers   map[batchKey]*proposal.Batcher
	inFlight   atomic.Int64 // commands on their way to the leader
	unanswered atomic.Bool
}

// batchKey selects a batcher. Takes have their own, because the leader may refuse a whole batch for
// one take.
type batchKey struct {
	peer  string
	takes bool
}

// New returns a forwarder whose requests end with ctx at the latest.
func New(ctx context.Context, cfg *nodeconf.Config, state *lifecycle.State, p Parts) *Forwarder {
	f := &Forwarder{
		ctx: ctx, cfg: cfg, state: state, mesh: p.Mesh, routes: p.Routes, local: p.Local, feed: p.Feed,
		batchers: map[batchKey]*proposal.Batcher{},
	}
	for _, peer := range cfg.Others() {
		for _, takes := range []bool{true, false} {
			f.batchers[batchKey{peer, takes}] = proposal.NewBatcher(f.commitAt(peer), p.Go)
		}
	}
	return f
}

// Propose commits a command through the leader. The method raftnode.Node.Propose has the contract.
func (f *Forwarder) Propose(ctx context.Context, cmd arbiter.Command) (arbiter.Record, error) {
	seen, _ := f.feed.Record()
	if err := seen.Proposable(f.cfg.Self, cmd); err != nil {
		return arbiter.Record{}, err
	}
	if r, register := cmd.(arbiter.Register); register && r.First {
		return f.registerFirst(ctx, r)
	}
	return f.agree(ctx, cmd, !seen.Outdated())
}

// registerFirst registers in an empty ledger, in two steps. The first begins the ledger at
// [arbiter.OldestVersion], so that a quorum serves groups even if a node never registers. A newer
// version would shut out a voter of the previous release. The second reports what this node knows.
func (f *Forwarder) registerFirst(ctx context.Context, r arbiter.Register) (arbiter.Record, error) {
	begin := r
	begin.Knows = min(r.Knows, arbiter.OldestVersion)
	begun, err := f.agree(ctx, begin, false)
	if err != nil || begin.Knows == r.Knows {
		return begun, err
	}
	r.First, r.Seen = false, begun.Nodes[r.Boot.Node].Renewals
	return f.agree(ctx, r, false)
}

// agree has the leader commit one command.
func (f *Forwarder) agree(ctx context.Context, cmd arbiter.Command, mayBatch bool) (arbiter.Record, error) {
	if err := f.refuseAfterFailure(cmd); err != nil {
		return arbiter.Record{}, err
	}
	a, err := f.repeat(ctx, wire.Repeatable(cmd), func(ctx context.Context, leader string) (wire.Agreed, error) {
		if leader == f.cfg.Self {
			return f.local.Propose(ctx, cmd, arbiter.Encode(cmd))
		}
		return f.forward(ctx, leader, cmd, mayBatch)
	})
	if err != nil {
		return arbiter.Record{}, fmt.Errorf("%v: %w", cmd, err)
	}
	if a.Refusal != nil {
		return a.Record, a.Refusal
	}
	return a.Record, nil
}

// Read returns the record after a committed barrier at the leader.
func (f *Forwarder) Read(ctx context.Context) (arbiter.Record, error) {
	a, err := f.repeat(ctx, true, func(ctx context.Context, leader string) (wire.Agreed, error) {
		if leader == f.cfg.Self {
			return f.local.Read(ctx, proposal.Own)
		}
		var a wire.Agreed
		return a, f.mesh.LinkToLeader(leader).Call(ctx, wire.AskRead, nil, &a)
	})
	if err != nil {
		return arbiter.Record{}, fmt.Errorf("read the ledger: %w", err)
	}
	return a.Record, nil
}

// Unanswered reports whether a request got no answer, and none has succeeded since.
func (f *Forwarder) Unanswered() bool { return f.unanswered.Load() }

// repeat asks the leader until it answers, by the rules of [wire.Repeat].
func (f *Forwarder) repeat(ctx context.Context, repeatable bool, try func(context.Context, string) (wire.Agreed, error)) (wire.Agreed, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.ctx, cancel)()
	a, err := wire.Repeat(ctx, repeatable, func() (wire.Try, error) {
		if now := f.state.Facts(); now.Closed || now.Failure != nil && len(f.cfg.Peers) == 1 {
			return wire.Try{}, f.state.Ended()
		}
		leader, valid := f.routes.Leader()
		t := wire.Try{Reign: valid, Heartbeat: f.cfg.Pace}
		if leader != "" {
			t.Ask = func(ctx context.Context) (wire.Agreed, error) { return f.attempt(ctx, leader, repeatable, try) }
		}
		return t, nil
	})
	switch {
	case err == nil:
		f.confirm(a.Record)
	case wire.Unanswered(err, repeatable):
		f.unanswered.Store(true)
	}
	return a, err
}

// attempt asks one leader once. A repeatable request is canceled when the route changes, or after
// the time for one attempt. Any other request gives the former leader one more heartbeat to answer.
func (f *Forwarder) attempt(ctx context.Context, leader string, repeatable bool, try func(context.Context, string) (wire.Agreed, error)) (wire.Agreed, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	grace := f.cfg.Heartbeat
	if repeatable {
		grace = 0
		ctx, cancel = context.WithTimeout(ctx, f.cfg.Attempt)
		defer cancel()
	}
	now, valid := f.routes.Route()
	if now.Leader != leader {
		return wire.Agreed{}, fmt.Errorf("leader changed: %w", wire.ErrUnsent)
	}
	defer context.AfterFunc(valid, func() { time.AfterFunc(grace, cancel) })()
	// The search starts early, so that the next attempt can use another route.
	defer time.AfterFunc(f.cfg.Attempt/2, f.mesh.DoubtRoute).Stop()
	a, err := try(ctx, leader)
	if _, answered := errors.AsType[*wire.Error](err); err != nil && !answered && !errors.Is(ctx.Err(), context.Canceled) {
		f.routes.Forget(now)
		f.mesh.DoubtRoute()
	}
	return a, err
}

// confirm publishes the record of an answer. The route has worked, so the search ends.
func (f *Forwarder) confirm(r arbiter.Record) {
	f.feed.Confirmed(r)
	f.routes.SearchFor(0)
	f.unanswered.Store(false)
}

// forward sends a command to another node that leads. A beat never waits for a batch.
func (f *Forwarder) forward(ctx context.Context, leader string, cmd arbiter.Command, mayBatch bool) (a wire.Agreed, err error) {
	defer f.inFlight.Add(-1)
	if f.inFlight.Add(1) <= maxUnbatched || !mayBatch || wire.Repeatable(cmd) {
		err = f.mesh.LinkToLeader(leader).Call(ctx, wire.AskPropose, wire.Proposal{Command: arbiter.Encode(cmd)}, &a)
		return a, err
	}
	_, take := cmd.(arbiter.Take)
	out, err := f.batchers[batchKey{leader, take}].Do(ctx, proposal.Item{Command: arbiter.Encode(cmd)})
	return out.Agreed, err
}

// commitAt returns a function that asks peer, as the leader, to commit a batch.
func (f *Forwarder) commitAt(peer string) proposal.CommitFunc {
	return func(ctx context.Context, items []proposal.Item) ([]proposal.Outcome, error) {
		commands := make([][]byte, len(items))
		for i, it := range items {
			commands[i] = it.Command
		}
		var a commit.BatchAnswer
		if err := f.mesh.LinkToLeader(peer).Call(ctx, commit.AskBatch, commands, &a); err != nil {
			return nil, err
		}
		out := make([]proposal.Outcome, len(items))
		for i := range out {
			out[i].Agreed = wire.Agreed{Record: a.Record(), Refusal: a.Refusals[i]}
		}
		return out, nil
	}
}

// refuseAfterFailure keeps a node whose disk has failed from acquiring anything. Its other commands
// go to the leader as usual. Without its beats and its release, it would be fenced while it stops
// its services.
func (f *Forwarder) refuseAfterFailure(cmd arbiter.Command) error {
	switch cmd.(type) {
	case arbiter.Register, arbiter.Take:
		if failure := f.state.Facts().Failure; failure != nil {
			return fmt.Errorf("%v: %w: %w", cmd, arbiter.ErrNotProposed, failure)
		}
	}
	return nil
}

// Follow receives the records that the leader pushes, until ctx ends. Without them, this node would
// learn of a commit one commit time-out later, or never if the leader doesn't replicate to it.
func (f *Forwarder) Follow(ctx context.Context) {
	for ctx.Err() == nil {
		to, valid := f.routes.Route()
		if to.Leader == "" || to.Leader == f.cfg.Self {
			routing.AwaitChange(ctx, valid)
			continue
		}
		sub, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(valid, cancel)
		err := f.mesh.Link(to).Stream(sub, wire.AskWatch, func(_ json.RawMessage, r *arbiter.Record) error {
			if r != nil {
				f.feed.Agreed(*r)
			}
			return nil
		})
		stop()
		cancel()
		if err != nil && !errors.Is(err, context.Canceled) {
			f.cfg.Log.Debug("ledger push ended", "leader", to.Leader, "via", to.Via, "err", err)
			f.routes.Forget(to)
			f.mesh.DoubtRoute()
		}
		wire.Pause(ctx, valid.Done(), f.cfg.Pace/10)
	}
}

// OpenFeed reads the ledger once, and retries until that succeeds or ctx ends. After the read, the
// feed's record is no older than any that this node showed before its restart.
func (f *Forwarder) OpenFeed(ctx context.Context) {
	for ctx.Err() == nil {
		if _, err := f.Read(ctx); err == nil {
			return
		}
		wire.Pause(ctx, nil, f.cfg.Pace/2)
	}
}

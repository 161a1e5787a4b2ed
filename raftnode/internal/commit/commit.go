// Package commit is the leader's side of proposals and reads. It checks commands, batches them into
// entries, and returns their outcomes.
//
// It neither retries nor looks for a leader: on a follower, every proposal and read fails without
// effect. Package forward is the proposer's side.
package commit

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/election"
	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/fsm"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/logging"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/replica"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// AskBatch is the request that proposes many commands at once. It takes one entry of the log, and
// its answer has one record. Leaders know it since version 2 of the ledger.
const AskBatch = "propose-all"

// BatchAnswer answers [AskBatch]. It has the refusals by position. The other commands were applied.
type BatchAnswer struct {
	Refusals map[int]*arbiter.Refusal `json:"refusals,omitempty"`
	record   arbiter.Record
}

// Record returns the record after the batch. It travels beside the answer's body.
func (a *BatchAnswer) Record() arbiter.Record { return a.record }

// SetRecord implements [wire.Recorded].
func (a *BatchAnswer) SetRecord(r arbiter.Record) { a.record = r }

// Parts are the things that a [Committer] uses.
type Parts struct {
	Engine   *engine.Engine
	Machine  *fsm.Machine
	Store    *disk.Store
	Replicas *replica.Checker
	Starts   *election.StartWait
	Go       func(func()) // runs a goroutine that the node waits for
}

// Committer commits commands while this node leads. It is safe for concurrent use.
type Committer struct {
	cfg      *nodeconf.Config
	state    *lifecycle.State
	engine   *engine.Engine
	machine  *fsm.Machine
	store    *disk.Store
	replicas *replica.Checker
	starts   *election.StartWait
	logLimit *logging.Limiter

	// Renewals have their own batcher, so that they never wait behind thousands of takes.
	renewals, commands *proposal.Batcher
}

// New returns a committer.
func New(cfg *nodeconf.Config, state *lifecycle.State, p Parts) *Committer {
	c := &Committer{
		cfg: cfg, state: state, starts: p.Starts, logLimit: logging.NewLimiter(logging.RepeatEvery),
		engine: p.Engine, machine: p.Machine, store: p.Store, replicas: p.Replicas,
	}
	c.renewals, c.commands = proposal.NewBatcher(c.Commit, p.Go), proposal.NewBatcher(c.Commit, p.Go)
	return c
}

// Propose commits a command of this cluster, in a batch with concurrent ones. The argument command
// is the encoding of cmd.
func (c *Committer) Propose(ctx context.Context, cmd arbiter.Command, command []byte) (wire.Agreed, error) {
	if err := c.Permits(proposal.Own, cmd); err != nil {
		return wire.Agreed{}, err
	}
	batcher := c.commands
	if wire.Repeatable(cmd) {
		batcher = c.renewals
	}
	out, err := batcher.Do(ctx, proposal.Item{Tenant: proposal.Own, Command: command})
	if err != nil {
		return wire.Agreed{}, err
	}
	return out.Agreed, out.Err
}

// Permits returns an error for a take that must wait, because the replicas differ or a forgotten
// lease of that cluster may still run.
func (c *Committer) Permits(cluster string, cmd arbiter.Command) error {
	if _, take := cmd.(arbiter.Take); !take {
		return nil
	}
	if !c.engine.Leads() { // the take could otherwise be committed just after an election
		return reply.Nothing("%s is not the Raft leader", c.cfg.Self)
	}
	ttl := c.cfg.TTL
	for _, n := range c.machine.Record(cluster).Nodes {
		ttl = max(ttl, n.TTL())
	}
	if left := c.starts.Remaining(ttl); left > 0 && !c.engine.AllFollow() {
		const why = "a voter has just started and another has not answered, so takeovers wait until any earlier lease has expired"
		if c.logLimit.Allow("start wait") {
			c.cfg.Log.Info(why, "wait", left.Round(time.Millisecond))
		}
		return reply.Nothing(why)
	}
	return c.replicas.Permits(cmd)
}

// Commit commits the items as one entry, and returns an outcome for each.
func (c *Committer) Commit(ctx context.Context, items []proposal.Item) ([]proposal.Outcome, error) {
	r, limit, err := c.engine.Leading(ctx)
	if err != nil {
		return nil, err
	}
	data, err := proposal.EncodeEntry(items...)
	if err != nil {
		return nil, reply.Denied("%v", err)
	}
	if err := c.CheckImport(r); err != nil {
		return nil, reply.Nothing("%v", err)
	}
	response, err := c.engine.Apply(ctx, r, limit, data)
	if err != nil {
		return nil, err
	}
	out := response.([]proposal.Outcome)
	if len(out) != len(items) { // the state machine could not apply the entry
		return nil, out[0].Err
	}
	return out, nil
}

// Read returns a cluster's record after a committed barrier.
func (c *Committer) Read(ctx context.Context, cluster string) (wire.Agreed, error) {
	r, limit, err := c.engine.Leading(ctx)
	if err != nil {
		return wire.Agreed{}, err
	}
	if err := c.engine.Barrier(ctx, r, limit); err != nil {
		return wire.Agreed{}, err
	}
	return wire.Agreed{Record: c.machine.Record(cluster)}, nil
}

// HandlePropose answers a peer's [wire.AskPropose].
func (c *Committer) HandlePropose(ctx context.Context, peer string, req wire.Request) (wire.Agreed, error) {
	command, err := req.Command()
	if err != nil {
		return wire.Agreed{}, reply.Denied("%v", err)
	}
	cmd, err := c.decodeFrom(peer, command)
	if err != nil {
		return wire.Agreed{}, err
	}
	return c.Propose(ctx, cmd, command)
}

// HandleBatch answers a peer's [AskBatch]. If one command may not be proposed, none is.
func (c *Committer) HandleBatch(ctx context.Context, peer string, body json.RawMessage) (a BatchAnswer, _ error) {
	var commands [][]byte
	if err := json.Unmarshal(body, &commands); err != nil || len(commands) == 0 {
		return a, reply.Denied("a bundle without commands: %v", err)
	}
	items := make([]proposal.Item, len(commands))
	for i, data := range commands {
		cmd, err := c.decodeFrom(peer, data)
		if err == nil {
			err = c.Permits(proposal.Own, cmd)
		}
		if err != nil {
			return a, err
		}
		items[i].Command = data
	}
	out, err := c.Commit(ctx, items)
	if err != nil {
		return a, err
	}
	a = BatchAnswer{map[int]*arbiter.Refusal{}, out[0].Record}
	for i := range out {
		if out[i].Refusal != nil {
			a.Refusals[i] = out[i].Refusal
		}
	}
	return a, out[0].Err
}

// decodeFrom decodes a peer's command, which must act in the peer's own name.
func (c *Committer) decodeFrom(peer string, data []byte) (arbiter.Command, error) {
	cmd, err := arbiter.Decode(data)
	if err != nil {
		return nil, reply.Denied("%v", err)
	}
	if cmd.Actor() != peer {
		err := fmt.Errorf("%v: proposed by %s: %w", cmd, peer, arbiter.ErrNotYou)
		c.cfg.Log.Warn("ledger proposal denied", "peer", peer, "err", err)
		return nil, reply.Denied("%v", err)
	}
	return cmd, nil
}

// CheckImport returns a problem while an imported ledger must not commit commands yet.
//
// An imported ledger begins with one voter, and the other nodes join with empty disks. It commits
// nothing until its voters are a majority of the file's nodes. A disk belongs to one ledger only,
// so the former ledger has no majority from then on, and two ledgers never act at once.
//
// The first committed command therefore proves that the majority was reached. After it the ledger
// is an ordinary one, whatever happens to its voters or to the file.
func (c *Committer) CheckImport(r *raft.Raft) error {
	ledger, _ := c.state.Identity()
	if !disk.ImportedFrom(ledger, "") || c.machine.HasApplied() {
		return nil
	}
	servers := raftconf.Servers(r)
	voters, in := raftconf.VoterNames(servers), 0
	for _, v := range voters {
		if c.cfg.Peer(v).Name != "" {
			in++
		}
	}
	need := len(c.cfg.Peers)/2 + 1
	if in >= need || c.store.HasSnapshotAfterImport() {
		return nil
	}
	remedy := "on the other nodes, move the raft directory away and start the daemon; then add them with solevip cluster add"
	if slices.ContainsFunc(servers, raftconf.IsInvitation) {
		remedy = "restart solevip on the other nodes, with the same configuration as here. If you ran the import on two nodes, keep one: on the other, stop solevip, discard its cluster state (solevip ledger forget), and start it"
	}
	return problem.Problem{
		Code: problem.LedgerImportWaits, Remedy: remedy,
		What: fmt.Sprintf("the restored or migrated cluster state accepts no changes until %d of the configured nodes have joined; joined so far: %s", need, strings.Join(voters, ", ")),
	}
}

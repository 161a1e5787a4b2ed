// Package replica detects that this node's copy of the ledger has diverged from the others. It
// decides whether this node must leave the quorum, and repairs nothing.
//
// Replicas that apply the same log have the same records. But if a voter loses entries unnoticed,
// the log itself can be rewritten. A replica that applied the former entries then differs silently,
// and the next change of leader would change the holders. Two checks detect this:
//   - A leader sends an entry that differs from the local one ([Contradiction]).
//   - The replicas compare the digests of their records after each entry with the leader's marks.
//
// A replica that differs from a majority leaves. Its next start moves the log away, and the node is
// admitted again like one that lost its disk.
//
// A leader's entry doesn't prove that a majority differs. After a lost vote there may be two
// leaders, each with entries that a majority acknowledged. If every node believed the other leader,
// too many would leave. So a node refuses such a leader, keeps its vote, and asks the other voters
// for their entry. It leaves only if a majority has the same other entry. That can't happen to two
// of three voters.
package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/logging"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// AskEntry is the request for the digest of an applied entry. Older releases don't know it, so they
// count for neither side.
const AskEntry = "entry"

// ErrDiverged means that this node's copy of the ledger is not the agreed one.
var ErrDiverged = errors.New("this node's copy of the ledger differs from the majority's, because a voter's disk was rolled back. Restart the daemon to fetch a new copy")

// Peers sends requests to the other nodes.
type Peers interface {
	Call(ctx context.Context, peer, ask string, body, answer any) error
}

// Checker compares one replica with the others. It is safe for concurrent use.
type Checker struct {
	cfg      *nodeconf.Config
	state    *lifecycle.State
	store    *disk.Store
	peers    Peers
	digests  func() map[uint64]string
	logLimit *logging.Limiter

	mu       sync.Mutex
	disputed dispute                // zero once it is known which node is right
	split    problem.Problem        // the replicas differ, and none has a majority
	outvoted map[raft.ServerID]bool // the disks whose log differs from the majority's
}

// dispute is an entry in which this node and another one differ. One of them led, and sent it.
type dispute struct {
	index uint64
	with  raft.ServerID // "" when unknown
}

// NewChecker returns a checker. The function digests returns those of the local records, by index.
func NewChecker(cfg *nodeconf.Config, state *lifecycle.State, store *disk.Store, peers Peers, digests func() map[uint64]string) *Checker {
	return &Checker{
		cfg: cfg, state: state, store: store, peers: peers, digests: digests,
		logLimit: logging.NewLimiter(logging.RepeatEvery), outvoted: map[raft.ServerID]bool{},
	}
}

// Dispute records that another disk has a different entry at an index. Only the first dispute is
// kept, until [Checker.Check] resolves it.
func (c *Checker) Dispute(index uint64, with raft.ServerID) {
	c.mu.Lock()
	if c.disputed.index == 0 {
		c.disputed = dispute{index, with}
	}
	c.mu.Unlock()
	if c.logLimit.Allow("dispute") {
		c.cfg.Log.Error("this node's Raft log differs from a peer's, because a voter's disk was rolled back; checking with the other voters", "index", index, "target", raftconf.NodeOf(with))
	}
}

// Check compares this replica with the answers of a poll, and tries to resolve an open dispute. It
// fails the node if a majority of the voters differs from it.
func (c *Checker) Check(ctx context.Context, voters []raft.ServerID, peers map[string]hello.Answer) {
	others := map[string]map[uint64]string{}
	for _, id := range voters {
		if a := peers[raftconf.NodeOf(id)]; a.ID == string(id) && a.Build == Build() && a.Build != "" && len(a.Digests) > 0 {
			others[raftconf.NodeOf(id)] = a.Digests
		}
	}
	v := compare(c.digests(), others, len(voters))
	leave, open := c.resolve(ctx, voters, peers)
	c.setSplit(v, open)
	if v.outvoted {
		leave = fmt.Sprintf("after entry %d this node's record differs from the majority's", v.index)
	}
	if leave != "" {
		c.leave(leave)
	}
}

// resolve asks the answering voters about the disputed entry. It returns either the reason why this
// node must leave, or the problem that remains open. Both are empty if nothing is disputed any
// more.
func (c *Checker) resolve(ctx context.Context, voters []raft.ServerID, peers map[string]hello.Answer) (leave string, open problem.Problem) {
	c.mu.Lock()
	at := c.disputed.index
	c.mu.Unlock()
	if at == 0 {
		return "", open
	}
	var own raft.Log
	if c.store.Storage().GetLog(at, &own) != nil { // a leader's snapshot replaced it
		c.endDispute(false)
		return "", open
	}
	mine := entryDigest(&own)
	count := map[string]int{mine: 1}
	for _, id := range voters {
		if name := raftconf.NodeOf(id); peers[name].ID == string(id) {
			if sum, err := c.entryAt(ctx, name, at); err == nil {
				count[sum]++
			}
		}
	}
	for sum, n := range count {
		switch {
		case n <= len(voters)/2:
		case sum == mine:
			c.endDispute(true)
			return "", open
		default:
			return fmt.Sprintf("entry %d differs from the majority's", at), open
		}
	}
	return "", problem.Problem{
		Code: problem.LedgerCopiesDiffer, Node: c.cfg.Self, Remedy: "start the other voters, with the same release",
		What: fmt.Sprintf("Raft log entry %d differs between the leader and a follower, and too few voters respond to decide which is right. "+
			"%s keeps its vote, but allows no takeover while it is the Raft leader", at, c.cfg.Self),
	}
}

func (c *Checker) entryAt(ctx context.Context, peer string, index uint64) (sum string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Heartbeat)
	defer cancel()
	return sum, c.peers.Call(ctx, peer, AskEntry, index, &sum)
}

// HandleEntry answers [AskEntry].
func (c *Checker) HandleEntry(body json.RawMessage) (sum string, _ error) {
	var index uint64
	if err := json.Unmarshal(body, &index); err != nil {
		return "", reply.Denied("%v", err)
	}
	var l raft.Log
	if c.state.Ended() != nil || c.state.AppliedIndex() < index || c.store.Storage().GetLog(index, &l) != nil {
		return "", reply.Nothing("%s has no entry %d", c.cfg.Self, index)
	}
	return entryDigest(&l), nil
}

// endDispute closes a dispute after which this node stays. If right is set, a majority has this
// node's entry, and the other disk is outvoted.
func (c *Checker) endDispute(right bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if right {
		c.outvoted[c.disputed.with] = true
	}
	c.disputed = dispute{}
}

// Outvoted reports whether a disk's log is known to differ from the majority's. No election needs
// to wait for such a log.
func (c *Checker) Outvoted(id raft.ServerID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.outvoted[id]
}

// leave fails the node, and makes its next start use an empty disk.
func (c *Checker) leave(what string) {
	if err := c.store.MarkDiverged(what); err != nil {
		c.cfg.Log.Error("could not mark this copy of the ledger for replacement: "+disk.MoveAway, "err", err)
	}
	c.state.Fail(fmt.Errorf("%w (%s)", ErrDiverged, what))
}

// setSplit records why no replica is known to be right. Differing records take precedence over the
// open problem of a dispute.
func (c *Checker) setSplit(v comparison, open problem.Problem) {
	if len(v.split) > 0 {
		open = problem.Problem{
			Code: problem.LedgerCopiesDiffer, Node: c.cfg.Self,
			What: fmt.Sprintf("the ledger's copies on %s and on %s differ after entry %d, and too few voters respond to decide which is right: takeovers are blocked until they do",
				c.cfg.Self, strings.Join(v.split, ", "), v.index),
			Remedy: "start the other voters or, if they are permanently lost, restore the ledger with solevip ledger import",
		}
	}
	c.mu.Lock()
	fresh := c.split.IsZero() && !open.IsZero()
	c.split = open
	c.mu.Unlock()
	if fresh {
		c.cfg.Log.Error("the replicas of the ledger differ", "problem", open.String())
	}
}

// Split returns the problem of replicas that differ without a majority, or the zero value.
func (c *Checker) Split() problem.Problem {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.split
}

// Permits returns an error for a command that takes a group while the replicas are split.
func (c *Checker) Permits(cmd arbiter.Command) error {
	if _, take := cmd.(arbiter.Take); !take {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.split.IsZero() {
		return reply.Nothing("%s", c.split)
	}
	return nil
}

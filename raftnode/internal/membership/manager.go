package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/mesh"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// caughtUp is how many entries a new disk may lack when it gets its vote.
const caughtUp = 128

// Successors checks whether a peer follows this leader and has its log. An error that wraps
// [engine.ErrBehind] means that the peer is up, and is expected to catch up soon.
type Successors interface {
	CheckSuccessor(ctx context.Context, r *raft.Raft, name string) (hello.Answer, error)
}

// Manager changes Raft's configuration while this node leads. It is safe for concurrent use.
type Manager struct {
	cfg        *nodeconf.Config
	state      *lifecycle.State
	engine     *engine.Engine
	mesh       *mesh.Mesh
	successors Successors

	changing sync.Mutex // allows one change at a time
}

// NewManager returns a manager that commits its changes through e.
func NewManager(cfg *nodeconf.Config, state *lifecycle.State, e *engine.Engine, peers *mesh.Mesh, s Successors) *Manager {
	return &Manager{cfg: cfg, state: state, engine: e, mesh: peers, successors: s}
}

// HandleChange answers [wire.AskMember].
func (m *Manager) HandleChange(ctx context.Context, body json.RawMessage) (any, error) {
	var c changeRequest
	if err := json.Unmarshal(body, &c); err != nil {
		return nil, reply.Denied("%v", err)
	}
	return m.change(ctx, c)
}

// change takes the next step of an operator's change.
func (m *Manager) change(ctx context.Context, c changeRequest) (changeAnswer, error) {
	if !m.changing.TryLock() {
		return changeAnswer{}, reply.Nothing("another change of membership is under way")
	}
	defer m.changing.Unlock()
	r, limit, err := m.engine.Leading(ctx)
	if err != nil {
		return changeAnswer{}, err
	}
	servers, err := m.committedServers(ctx, r, limit)
	if err != nil {
		return changeAnswer{}, err
	}
	switch {
	case c.Do == addNode && m.cfg.Peer(c.Node).Name == "":
		return changeAnswer{}, reply.Denied("the configuration on the Raft leader %s has no node %q (only %s): add the node to the configuration everywhere, run solevip reload on one node at a time, and start the new node",
			m.cfg.Self, c.Node, strings.Join(m.cfg.Names(), ", "))
	case c.Do == addNode:
		return m.add(ctx, r, limit, servers, c.Node)
	case c.Do == removeNode:
		return m.remove(ctx, r, limit, servers, c.Node)
	}
	return changeAnswer{}, reply.Denied("%s doesn't know the change %q: run the same release on all nodes", m.cfg.Self, c.Do)
}

// add adds a node's disk without a vote. The node asks for its vote when it has caught up, see
// [Manager.HandleAdmit].
func (m *Manager) add(ctx context.Context, r *raft.Raft, limit time.Duration, servers []raft.Server, name string) (changeAnswer, error) {
	voters := raftconf.VoterNames(servers)
	peers, errs := m.mesh.Poll(ctx)
	joiner, up := peers[name]
	if slices.Contains(voters, name) {
		lost := up && !slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == joiner.ID && s.Suffrage == raft.Voter })
		// A voter isn't done while its new disk is being admitted, or its lost entries are being
		// resent.
		return changeAnswer{Done: !lost && !joiner.LostEntries, Voters: voters}, nil
	}
	if slices.ContainsFunc(servers, func(s raft.Server) bool { return raftconf.NodeOf(s.ID) == name && (up || !raftconf.IsInvitation(s)) }) {
		return changeAnswer{Voters: voters}, nil
	}
	for _, s := range servers {
		if s.Suffrage != raft.Voter && !raftconf.IsInvitation(s) {
			return changeAnswer{}, reply.Denied("%s is still being added; one at a time: wait until it votes, or remove it", raftconf.NodeOf(s.ID))
		}
	}
	if !up {
		return changeAnswer{}, reply.Denied("%s cannot be reached at its address %s: start its daemon first (%v)", name, m.cfg.Peer(name).Address, errs[name])
	}
	for _, v := range voters {
		if a, answers := peers[v]; answers && !slices.Contains(a.Nodes, name) {
			return changeAnswer{}, reply.Denied("the configuration on %s doesn't list %s: use the same configuration on every node, and run solevip reload on one node at a time", v, name)
		}
	}
	id := raft.ServerID(joiner.ID)
	if err := m.engine.Commit(ctx, limit, func() raft.Future { return r.AddNonvoter(id, raft.ServerAddress(id), 0, limit) }); err != nil {
		return changeAnswer{}, err
	}
	m.cfg.Log.Info("Raft membership: node added; it votes when it has caught up", "target", name, "id", joiner.ID)
	return changeAnswer{Changed: true, Voters: voters}, nil
}

// remove removes a node's disk, if a majority of the remaining voters is up. A leader hands over
// before it is removed.
func (m *Manager) remove(ctx context.Context, r *raft.Raft, limit time.Duration, servers []raft.Server, name string) (changeAnswer, error) {
	at := slices.IndexFunc(servers, func(s raft.Server) bool { return raftconf.NodeOf(s.ID) == name })
	if at < 0 {
		return changeAnswer{Done: true, Voters: raftconf.VoterNames(servers)}, nil
	}
	left := slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return raftconf.NodeOf(s.ID) == name })
	if err := m.quorumWithout(ctx, r, name, raftconf.VoterNames(left)); err != nil {
		return changeAnswer{}, err
	}
	if name == m.cfg.Self {
		if err := m.engine.HandOverToAny(ctx, r); err != nil {
			return changeAnswer{}, reply.Nothing("%s is the Raft leader and could not transfer leadership: %v", name, err)
		}
		return changeAnswer{}, reply.Nothing("%s has just transferred Raft leadership", name)
	}
	if err := m.engine.Commit(ctx, limit, func() raft.Future { return r.RemoveServer(servers[at].ID, 0, limit) }); err != nil {
		return changeAnswer{}, err
	}
	m.cfg.Log.Info("Raft membership: node removed", "target", name, "id", string(servers[at].ID))
	rest := slices.Delete(slices.Clone(servers), at, at+1)
	gone := !slices.ContainsFunc(rest, func(s raft.Server) bool { return raftconf.NodeOf(s.ID) == name })
	return changeAnswer{Done: gone, Changed: true, Voters: raftconf.VoterNames(rest)}, nil
}

// quorumWithout returns an error if too few of the remaining voters follow this leader and have its
// log. The error allows a retry if enough of them are up, because they will follow after an
// election or after catching up.
func (m *Manager) quorumWithout(ctx context.Context, r *raft.Raft, name string, left []string) error {
	if len(left) == 0 {
		return reply.Denied("%s is the last voter", name)
	}
	ready, up, not := 0, 0, []string{}
	for _, v := range left {
		if v == m.cfg.Self {
			ready, up = ready+1, up+1
			continue
		}
		_, err := m.successors.CheckSuccessor(ctx, r, v)
		if err == nil {
			ready++
		} else {
			not = append(not, fmt.Sprintf("%s: %v", v, err))
		}
		if err == nil || errors.Is(err, engine.ErrBehind) {
			up++
		}
	}
	need := len(left)/2 + 1
	if ready >= need {
		return nil
	}
	answer := reply.Denied
	if up >= need {
		answer = reply.Nothing
	}
	return answer("without %s the ledger would lose its quorum: %d of the voters %s must be up, and %d are (%s)",
		name, need, strings.Join(left, ", "), ready, strings.Join(not, "; "))
}

// HandleAdmit answers [wire.AskReadmit], with which a peer asks for a vote for its new disk. The
// steps are: add the disk without a vote, wait until it has caught up, remove the node's former
// disks, and give the vote.
//
// Each request commits one change at most, and depends only on the committed configuration. The
// peer asks until it votes, so a new leader can continue the admission.
func (m *Manager) HandleAdmit(ctx context.Context, peer string, body json.RawMessage) (any, error) {
	var ask admitRequest
	if err := json.Unmarshal(body, &ask); err != nil || raftconf.NodeOf(ask.ID) != peer {
		return nil, &wire.Error{Code: wire.Denied, Text: fmt.Sprintf("%s asks to admit %q", peer, ask.ID)}
	}
	if !m.changing.TryLock() {
		return nil, reply.Nothing("another change of membership is under way")
	}
	defer m.changing.Unlock()
	r, limit, err := m.engine.Leading(ctx)
	if err != nil {
		return nil, err
	}
	servers, err := m.committedServers(ctx, r, limit)
	if err != nil {
		return nil, err
	}
	id := raft.ServerID(ask.ID)
	at := slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID == id })
	former := slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID != id && raftconf.NodeOf(s.ID) == peer })
	ledger, _ := m.state.Identity()
	answer := admitAnswer{Ledger: ledger}
	var change func() raft.Future
	what := ""
	switch {
	case at >= 0 && servers[at].Suffrage == raft.Voter && former < 0:
		answer.Voter = true
		return answer, nil
	case at < 0 && former < 0:
		return nil, reply.Denied("%s is not in the cluster: it was not added yet, or was removed; run solevip cluster add %s on any node", peer, peer)
	case at < 0:
		if err := m.confirmDisk(ctx, peer, ask.ID); err != nil {
			return nil, err
		}
		what, change = "node with a new state directory added as a non-voter", func() raft.Future { return r.AddNonvoter(id, raft.ServerAddress(id), 0, limit) }
	case ask.Applied+caughtUp < r.CommitIndex():
		return answer, nil // the disk is still catching up
	case former >= 0:
		what, change = "node keeps only its new Raft id; the previous one was removed", func() raft.Future { return r.RemoveServer(servers[former].ID, 0, limit) }
	default:
		what, change = "node with a new state directory is now a voter", func() raft.Future { return r.AddVoter(id, raft.ServerAddress(id), 0, limit) }
		answer.Voter = true
	}
	if err := m.engine.Commit(ctx, limit, change); err != nil {
		return nil, err
	}
	m.cfg.Log.Info("Raft membership: "+what, "target", peer, "id", ask.ID)
	return answer, nil
}

// committedServers returns the configuration once it is certainly committed. That holds if it is
// the same before and after a barrier.
func (m *Manager) committedServers(ctx context.Context, r *raft.Raft, limit time.Duration) ([]raft.Server, error) {
	before := r.GetConfiguration().Configuration()
	if err := m.engine.Barrier(ctx, r, limit); err != nil {
		return nil, err
	}
	after := r.GetConfiguration().Configuration()
	if !slices.Equal(before.Servers, after.Servers) {
		return nil, reply.Nothing("membership is changing")
	}
	return after.Servers, nil
}

// confirmDisk checks that the node at the file's address has this disk. So a second host with the
// same name can't take the first one's place.
func (m *Manager) confirmDisk(ctx context.Context, peer, id string) error {
	var a hello.Answer
	if err := m.mesh.Call(ctx, peer, wire.AskHello, nil, &a); err != nil {
		return reply.Nothing("%s asks to be admitted, but cannot be reached at its address %s: %v", peer, m.cfg.Peer(peer).Address, err)
	}
	if a.ID != id {
		return &wire.Error{Code: wire.Denied, Text: fmt.Sprintf("%s asks to be admitted as %s, but at its address %s there is %s: two machines have the same name", peer, id, m.cfg.Peer(peer).Address, a.ID)}
	}
	return nil
}

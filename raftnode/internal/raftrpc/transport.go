// Package raftrpc stands between Raft and its network transport. It retries appends, thins out
// heartbeats, tracks the followers' progress, and works around faults of the library.
//
// It enforces the decisions of packages election and replica on every message, in both directions.
// It doesn't make those decisions, and opens no connection itself.
package raftrpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/election"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/replica"
)

// maxPool is how many connections Raft keeps to each peer.
const maxPool = 3

var (
	errStalled = errors.New("this node's disk hangs")
	errDeposed = errors.New("another node has a longer log than this leader")
)

// errContradicts is the answer to a leader whose entry conflicts with this node's log. The
// response's LastLog is the index of that entry.
var errContradicts = errors.New(problem.RaftContradiction)

// Checks are the parts of the node that judge Raft's messages.
type Checks struct {
	Monitor  *disk.StallMonitor
	Marks    *disk.Marks
	Ballot   *election.Ballot
	Examiner *election.Examiner
	Replicas *replica.Checker
}

// Transport is the raft.Transport of a node. Pass it to raft.NewRaft, call [Transport.Attach], and
// then run [Transport.Receive].
type Transport struct {
	*raft.NetworkTransport
	ctx        context.Context // ends when the node closes
	state      *lifecycle.State
	checks     Checks
	retryEvery time.Duration

	contacts contacts
	progress progress

	incoming chan raft.RPC             // the peers' requests that passed the checks
	answered chan raft.RPC             // an answered heartbeat that Raft has not seen yet
	heard    atomic.Pointer[time.Time] // when the last such heartbeat arrived

	// Attach sets these two, and only the receiving side reads them.
	raft *raft.Raft
	logs *disk.Log
}

// New returns a transport on top of streams. Its waits end with ctx.
func New(ctx context.Context, cfg *nodeconf.Config, state *lifecycle.State, checks Checks, streams raft.StreamLayer, log hclog.Logger) *Transport {
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: streams, MaxPool: maxPool, Timeout: cfg.RPCTimeout, Logger: log,
		// A pipeline can deadlock on a follower whose disk stalled (hashicorp/raft issue 612).
		MaxRPCsInFlight: 1,
	})
	return &Transport{
		NetworkTransport: network, ctx: ctx, state: state, checks: checks,
		retryEvery: cfg.Pace / 2, contacts: contacts{longest: cfg.Pace / 5},
		incoming: make(chan raft.RPC), answered: make(chan raft.RPC, 1),
	}
}

// Attach gives the transport the Raft that uses it, and that Raft's log.
func (t *Transport) Attach(r *raft.Raft, logs *disk.Log) {
	t.raft, t.logs = r, logs
	t.NetworkTransport.SetHeartbeatHandler(t.heartbeat)
}

// Progress returns the last entry that a follower acknowledged in a term, and how long it has left
// an append unanswered.
func (t *Transport) Progress(peer raft.ServerID, term uint64) (has uint64, waited time.Duration) {
	return t.progress.of(peer, term)
}

// AppendEntries implements raft.Transport. It retries an append to a dead peer itself, because Raft
// reacts to failures with a back-off of up to 10 s that nothing interrupts. A peer that returns
// after a minute would be useless to the quorum for that time, which is longer than a lease.
func (t *Transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	// Raft reads its last index before its commit index, which may be higher by then. A follower
	// would apply a former leader's entries up to that commit index.
	req.LeaderCommitIndex = committedIndex(req)
	heartbeat := len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0
	if heartbeat {
		t.contacts.awaitSilence(id, t.ctx.Done())
	} else {
		t.progress.sending(id, req.Term)
	}
	for {
		err, had, sent := t.mayLead(req.Term), t.checks.Marks.Of(id), time.Now()
		if err == nil {
			err = t.NetworkTransport.AppendEntries(id, to, req, resp)
		}
		if err == nil && resp.Term == req.Term {
			if resp.LastLog < had {
				t.checks.Examiner.NoteShortLog(id, resp.LastLog, had)
			}
			raiseMark(t.checks.Marks, id, req, resp)
			if resp.Success {
				t.contacts.note(id, sent)
			}
			if !heartbeat {
				t.progress.answered(id, req, resp.Success)
			}
		}
		if problem.IsRaftContradiction(err) {
			t.checks.Examiner.NoteRefusal(id, req.Term, resp.LastLog)
		}
		if err == nil || heartbeat || !t.replicatesTo(req.Term, id) {
			return err
		}
		if !sleep.For(t.ctx, t.retryEvery) {
			return err
		}
		*resp = raft.AppendEntriesResponse{}
	}
}

// mayLead returns an error if this node must send nothing as the leader of a term. Heartbeats need
// no disk, so a stalled leader withholds them. The others then elect a leader before the leases
// end.
func (t *Transport) mayLead(term uint64) error {
	switch {
	case t.checks.Monitor.Stalled():
		return errStalled
	case t.checks.Ballot.Deposed(term):
		return errDeposed
	}
	return nil
}

// replicatesTo reports whether this node still leads in the term, and the peer is still in the
// configuration. Otherwise a retry is pointless.
func (t *Transport) replicatesTo(term uint64, peer raft.ServerID) bool {
	r := t.state.Raft()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	return slices.ContainsFunc(raftconf.Servers(r), func(s raft.Server) bool { return s.ID == peer })
}

// raiseMark records a follower's answer to an append. A follower that accepts it has the leader's
// log up to the request's last entry, and a committed entry stays committed.
func raiseMark(marks *disk.Marks, id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if at := committedIndex(req); resp.Success && at > 0 {
		marks.Raise(string(id), at)
	}
}

// committedIndex returns the last committed entry that a follower has once it accepts req.
func committedIndex(req *raft.AppendEntriesRequest) uint64 {
	return min(lastIndex(req), req.LeaderCommitIndex)
}

// lastIndex returns the last entry of the leader's log that a follower has once it accepts req.
func lastIndex(req *raft.AppendEntriesRequest) uint64 {
	if n := len(req.Entries); n > 0 {
		return req.Entries[n-1].Index
	}
	return req.PrevLogEntry
}

// RequestVote implements raft.Transport. A voter must judge the candidate's log, even if it doesn't
// know the candidate as a voter (the Raft dissertation, chapter 4). The leader and a new voter can
// commit the new vote alone. If the leader then fails, the new voter needs a third node that hasn't
// heard of it. The library refuses unknown candidates (its pull request 526), but only if they send
// their id. So the request omits the id.
func (t *Transport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !t.checks.Ballot.Allows(disk.End{Term: req.LastLogTerm, Index: req.LastLogIndex}) {
		return nil // the peer is not asked, and no vote is counted
	}
	if next, voted := t.checks.Ballot.MayHaveVoted(req.Term); voted {
		resp.Term = next
		return nil
	}
	ask := *req
	ask.ID = nil
	err := t.retryStale(func() error { return t.NetworkTransport.RequestVote(id, to, &ask, resp) })
	if err != nil || !resp.Granted {
		return err
	}
	if err := t.checks.Examiner.CheckVote(t.ctx, id, req.Term); err != nil {
		resp.Granted = false
		return fmt.Errorf("vote of %s not counted: %w", id, err)
	}
	return nil
}

// RequestPreVote implements raft.WithPreVote. This request must name a server that the peer knows
// as a voter. It names the candidate first, and then the peer itself. The library uses the name for
// nothing else.
func (t *Transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !t.checks.Ballot.Allows(disk.End{Term: req.LastLogTerm, Index: req.LastLogIndex}) {
		return nil
	}
	if err := t.retryStale(func() error { return t.NetworkTransport.RequestPreVote(id, to, req, resp) }); err != nil || resp.Granted {
		return err
	}
	ask := *req
	ask.ID = []byte(id)
	*resp = raft.RequestPreVoteResponse{}
	return t.NetworkTransport.RequestPreVote(id, to, &ask, resp)
}

// retryStale repeats a vote request that fails promptly, once for each pooled connection. A
// follower doesn't use its pool, so it doesn't notice a peer's restart. Each dead connection would
// otherwise cost one round of the next election.
func (t *Transport) retryStale(ask func() error) error {
	began := time.Now()
	for tries := 0; ; tries++ {
		if err := ask(); err == nil || tries == maxPool || time.Since(began) > t.retryEvery {
			return err
		}
	}
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.incoming }

// SetHeartbeatHandler implements raft.Transport, and discards Raft's handler. That handler changes
// term and state outside Raft's main loop, so a late vote can make a candidate win another node's
// term (hashicorp/raft issue 695). A check before the call would not help, because the main loop
// may act between the check and the call.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// heartbeat answers the current leader at once, because Raft's main loop may be waiting for the
// disk. The answer only keeps the leader from stepping down, and commits nothing. The main loop
// makes all changes of state.
func (t *Transport) heartbeat(rpc raft.RPC) {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || t.raft.State() != raft.Follower || t.raft.CurrentTerm() != req.Term {
		t.pass(rpc)
		return
	}
	t.heard.Store(new(time.Now()))
	rpc.Respond(&raft.AppendEntriesResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: req.Term, LastLog: t.raft.LastIndex(), Success: true,
	}, nil)
	select {
	case t.answered <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}:
	default: // one queued heartbeat is enough
	}
}

// LastContact returns when a leader was last heard, even while Raft's main loop waits for the disk.
func (t *Transport) LastContact() time.Time {
	at := t.raft.LastContact()
	if heard := t.heard.Load(); heard != nil && heard.After(at) {
		return *heard
	}
	return at
}

// pass gives a request to Raft's main loop.
func (t *Transport) pass(rpc raft.RPC) {
	select {
	case t.incoming <- rpc:
	case <-t.ctx.Done():
	}
}

// Receive passes the peers' requests to Raft until the node closes. It answers the requests that
// the checks refuse.
func (t *Transport) Receive() {
	asked := t.NetworkTransport.Consumer()
	for {
		select {
		case rpc := <-asked:
			if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				t.logs.AcceptAfterSnapshot(req)
			}
			if refusal, err := t.refuse(rpc.Command); refusal != nil {
				rpc.Respond(refusal, err)
				continue
			}
			t.pass(rpc)
		case rpc := <-t.answered:
			t.pass(rpc)
		case <-t.ctx.Done():
			return
		}
	}
}

// refuse returns the response for a candidate that this node may not vote for, or for a leader
// whose entries conflict with the log. It returns nil for all other requests.
func (t *Transport) refuse(command any) (any, error) {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	switch c := command.(type) {
	case *raft.RequestVoteRequest:
		if !t.checks.Ballot.Allows(disk.End{Term: c.LastLogTerm, Index: c.LastLogIndex}) {
			return &raft.RequestVoteResponse{RPCHeader: header}, nil
		}
		if next, voted := t.checks.Ballot.MayHaveVoted(c.Term); voted {
			return &raft.RequestVoteResponse{RPCHeader: header, Term: next}, nil
		}
	case *raft.RequestPreVoteRequest:
		if !t.checks.Ballot.Allows(disk.End{Term: c.LastLogTerm, Index: c.LastLogIndex}) {
			return &raft.RequestPreVoteResponse{RPCHeader: header}, nil
		}
	case *raft.AppendEntriesRequest:
		// The index is read before the term, because a leader of an older term may lack that entry.
		applied := t.raft.AppliedIndex()
		if c.Term < t.raft.CurrentTerm() {
			return nil, nil // Raft answers with the newer term
		}
		at := replica.Contradiction(t.logs, applied, c)
		if at == 0 {
			return nil, nil
		}
		t.checks.Replicas.Dispute(at, raft.ServerID(c.ID))
		return &raft.AppendEntriesResponse{RPCHeader: header, LastLog: at}, errContradicts
	}
	return nil, nil
}

package election

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/logging"
	"github.com/solevip/solevip/raftnode/internal/mesh"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
	"github.com/solevip/solevip/raftnode/internal/replica"
)

// ErrLostEntries means that a vote doesn't count, because the voter lost entries and doesn't know
// it.
var ErrLostEntries = errors.New("the voter's disk was rolled back, so its vote doesn't count")

// Examiner gathers the evidence of lost entries, on this node's disk and on those of its voters.
type Examiner struct {
	cfg      *nodeconf.Config
	state    *lifecycle.State
	ballot   *Ballot
	marks    *disk.Marks
	mesh     *mesh.Mesh
	replicas *replica.Checker
	starts   *StartWait
	logLimit *logging.Limiter
}

// NewExaminer returns an examiner that updates ballot.
func NewExaminer(cfg *nodeconf.Config, state *lifecycle.State, ballot *Ballot, marks *disk.Marks, peers *mesh.Mesh, replicas *replica.Checker) *Examiner {
	return &Examiner{
		cfg: cfg, state: state, ballot: ballot, marks: marks, mesh: peers, replicas: replicas,
		starts: NewStartWait(), logLimit: logging.NewLimiter(logging.RepeatEvery),
	}
}

// StartWait returns the wait that the examiner keeps up to date.
func (e *Examiner) StartWait() *StartWait { return e.starts }

// Examine compares this node's log with the answers of a poll, and updates the ballot. The caller
// reads the log's end after the poll.
func (e *Examiner) Examine(ctx context.Context, r *raft.Raft, log disk.End, peers map[string]hello.Answer) {
	// A leader counts as one only after it has written its first entry.
	leads := r.State() == raft.Leader && log.Term == r.CurrentTerm()
	for _, a := range peers {
		for node, ago := range a.Restored {
			e.marks.NoteRestored(node, ago)
		}
	}
	e.starts.notePoll(r, e.state.ID(), peers)
	if !e.ballot.Polled() {
		e.ballot.begin(r.CurrentTerm(), peers)
	}
	before, lostEntries := e.ballot.observe(string(e.state.ID()), peers, log, leads)
	switch {
	case !lostEntries && before:
		e.cfg.Log.Warn("this node has recovered its missing log entries, and votes again", "index", log.Index)
	case lostEntries:
		if !before {
			e.marks.NoteRestored(e.cfg.Self, 0)
			e.cfg.Log.Error("this node's disk was rolled back or lost writes; not voting until the other voters have reported which Raft entries are missing", "index", log.Index)
		}
		heard, missing := e.otherVoters(ctx, r, peers)
		e.ballot.require(e.cfg.Self, log, heard, missing)
	}
}

// otherVoters asks the other voters where their logs end. It reads their marks first, because marks
// and logs grow during the poll.
func (e *Examiner) otherVoters(ctx context.Context, r *raft.Raft, peers map[string]hello.Answer) (heard []voterLog, missing []string) {
	had := e.marks.All()
	for _, a := range peers {
		for id, index := range a.Marks {
			had[id] = max(had[id], index)
		}
	}
	now, _ := e.mesh.Poll(ctx)
	var servers []hello.Server
	if e.state.Ended() == nil {
		servers = hello.Servers(raftconf.Servers(r))
	}
	if formed := hello.Newest(now); formed != nil { // this node's configuration may be stale
		servers = formed.Servers
	}
	for _, s := range servers {
		name := raftconf.NodeOf(s.ID)
		if !s.Voter || name == e.cfg.Self {
			continue
		}
		switch a := now[name]; {
		case e.replicas.Outvoted(raft.ServerID(s.ID)):
			heard = append(heard, voterLog{}) // its log doesn't count
		case a.ID == s.ID && len(a.Servers) > 0:
			heard = append(heard, voterLog{disk.End{Term: a.LastTerm, Index: a.Last}, a.Last >= had[s.ID]})
		default:
			missing = append(missing, name)
		}
	}
	return heard, missing
}

// CheckVote returns an error if a voter's vote must not count. The voter may not know yet that it
// lost entries.
//
// Only the voter's own answer is proof. A voter that is too busy to answer was probably not
// restored just now. Without its vote, a healthy cluster could stay without a leader while it is
// busy.
func (e *Examiner) CheckVote(ctx context.Context, id raft.ServerID, term uint64) error {
	e.starts.noteVote(id, term)
	had := e.marks.Of(id)
	if !e.mesh.Has(raftconf.NodeOf(id)) {
		return nil
	}
	a, err := e.mesh.HelloNow(ctx, raftconf.NodeOf(id))
	switch {
	case err != nil:
		e.cfg.Log.Debug("counting a vote although the voter's log could not be checked", "target", raftconf.NodeOf(id), "err", err)
	case len(a.Servers) == 0: // it is stopping, and no longer reports its log
	case a.ID == string(id) && a.Last < had && !a.LostEntries:
		return fmt.Errorf("%w: its Raft log ends at entry %d instead of %d", ErrLostEntries, a.Last, had)
	default:
		e.starts.noteAnswer(a)
	}
	return nil
}

// NoteShortLog records, on the leader, that a follower has fewer entries than it had acknowledged.
// Raft resends them by itself.
func (e *Examiner) NoteShortLog(id raft.ServerID, has, had uint64) {
	e.marks.NoteRestored(raftconf.NodeOf(id), 0)
	if e.logLimit.Allow("put back " + string(id)) {
		e.cfg.Log.Warn("a voter's disk was rolled back or lost writes; sending it the missing Raft entries", "target", raftconf.NodeOf(id), "index", has, "had", had)
	}
}

// NoteRefusal records, on the leader of a term, that a follower has a different entry at an index.
func (e *Examiner) NoteRefusal(by raft.ServerID, term, index uint64) {
	if index > 0 {
		e.replicas.Dispute(index, by)
	}
	voters := len(raftconf.Voters(e.state.Raft()))
	if e.ballot.refuse(by, term, voters) {
		e.cfg.Log.Error("stepping down as Raft leader: this node's log differs from the others', because a voter's disk was rolled back", "target", raftconf.NodeOf(by))
	}
}

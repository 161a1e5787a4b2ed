package election

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

// StartWait decides how long a new leader must refuse takes, because a voter that elected it may
// have forgotten a lease. Such a lease began before that voter's start. It is safe for concurrent
// use.
type StartWait struct {
	mu sync.Mutex
	// A start is the zero time once all voters have answered that node.
	started  time.Time
	term     uint64                      // of this node's last candidacy with a vote
	electors map[raft.ServerID]time.Time // when each peer started that voted for it then
}

// NewStartWait returns the wait of a node that starts now.
func NewStartWait() *StartWait { return &StartWait{started: time.Now()} }

// Unconfirmed returns the value for [hello.Answer.Unconfirmed].
func (w *StartWait) Unconfirmed() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.started.IsZero() {
		return 0
	}
	return max(time.Since(w.started), 1)
}

// leaseMargin is the time that a forgotten holder gets after its lease.
const leaseMargin = 100 * time.Millisecond

// Remaining returns how long a forgotten lease of this length may still run. The holder's clock may
// be 1 % slower.
func (w *StartWait) Remaining(ttl time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	newest := w.started
	for _, started := range w.electors {
		if started.After(newest) {
			newest = started
		}
	}
	return max(0, time.Until(newest.Add(ttl+ttl/100+leaseMargin)))
}

// noteVote records a vote for this node. The voter counts as just started until it says otherwise.
func (w *StartWait) noteVote(id raft.ServerID, term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if term > w.term || w.electors == nil {
		w.term, w.electors = term, map[raft.ServerID]time.Time{}
	}
	if term == w.term {
		w.electors[id] = time.Now()
	}
}

// noteAnswer learns an elector's start. An answer from an earlier term may be an earlier process's.
func (w *StartWait) noteAnswer(a hello.Answer) {
	var started time.Time
	if a.Unconfirmed > 0 {
		started = time.Now().Add(-a.Unconfirmed)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if id := raft.ServerID(a.ID); a.Term >= w.term && started.Before(w.electors[id]) {
		w.electors[id] = started
	}
}

// notePoll confirms this node's start if all other voters have entries of the present leader. None
// of them then knows of a lease that the ledger lacks.
func (w *StartWait) notePoll(r *raft.Raft, self raft.ServerID, peers map[string]hello.Answer) {
	term, led := r.CurrentTerm(), r.State() == raft.Leader
	for _, a := range peers {
		w.noteAnswer(a)
		if a.Leads && a.Term >= term {
			term, led = a.Term, true
		}
	}
	missing := slices.ContainsFunc(raftconf.Voters(r), func(id raft.ServerID) bool {
		a := peers[raftconf.NodeOf(id)]
		return id != self && (a.ID != string(id) || a.LastTerm != term)
	})
	if led && !missing && raftconf.HasVote(r, self) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.started = time.Time{}
	}
}

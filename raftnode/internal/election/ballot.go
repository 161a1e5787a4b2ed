package election

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

// Ballot decides for whom this node may vote, in addition to Raft's own rules. An [Examiner] keeps
// it up to date. It is safe for concurrent use.
type Ballot struct {
	mu     sync.Mutex
	polled bool            // the peers were asked about this disk since the start
	met    map[string]bool // the peers that have answered

	// This node may have forgotten votes in the terms up to the greater of these two. clockFloor is
	// set only if the node found no leader at its start, and has met none since.
	votedUpTo, clockFloor uint64

	mark        uint64   // the highest index that the peers know this disk to have had
	lostEntries bool     // the log ends before mark, or before required
	required    disk.End // with lostEntries: the least log that a candidate must have
	abstains    string   // with lostEntries: why this node can't vote at all yet

	// deposed is a term in which this node led while another node had a longer log. Either a newer
	// leader exists, or this host was restored together with its memory. The node sends nothing
	// more in that term, so that the others elect one of themselves.
	deposed uint64
	// refused has the followers whose entry differs from one that this leader wrote.
	refused map[raft.ServerID]bool
}

// NewBallot returns a ballot that allows no vote before the first poll, unless the node is alone.
func NewBallot(alone bool) *Ballot {
	return &Ballot{polled: alone, met: map[string]bool{}, refused: map[raft.ServerID]bool{}}
}

// Allows reports whether this node may vote for a candidate with this log, including itself.
func (b *Ballot) Allows(log disk.End) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.polled && (!b.lostEntries || b.abstains == "" && !log.Less(b.required))
}

// MayHaveVoted reports whether this node may have forgotten a vote in a term. The candidate then
// needs a term above the returned one. That one is at least the present time, so it also passes the
// floors that other voters set at their start.
func (b *Ballot) MayHaveVoted(term uint64) (after uint64, voted bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	floor := max(b.votedUpTo, b.clockFloor)
	return max(floor, clockTerm()), term <= floor
}

// Polled reports whether the peers were asked about this disk since the start.
func (b *Ballot) Polled() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.polled
}

// Deposed reports whether this node must stop acting as the leader of a term.
func (b *Ballot) Deposed(term uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.deposed == term
}

// State reports whether this node knows that it lost entries, and why it abstains, if it does.
func (b *Ballot) State() (lostEntries bool, abstains string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lostEntries, b.abstains
}

// begin records, after the first poll, the terms in which this node may have voted. If a peer
// leads, its term covers them all, and observe records it.
//
// The node's own term always counts. Raft saves a vote in two writes. After a crash between them,
// it would vote for its previous candidate without checking that log (hashicorp/raft issue 661).
func (b *Ballot) begin(own uint64, peers map[string]hello.Answer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.votedUpTo = own
	floor := max(own, clockTerm())
	for _, a := range peers {
		if a.Leads {
			return
		}
		floor = max(floor, a.Term)
	}
	b.clockFloor = floor + rand.Uint64N(uint64(time.Millisecond))
}

// clockTerm returns the present time as a term.
func clockTerm() uint64 { return uint64(max(time.Now().UnixNano(), 0)) }

// refuse records that a follower refuses this leader's entries. It deposes the leader, once, when
// the remaining voters are no majority.
func (b *Ballot) refuse(by raft.ServerID, term uint64, voters int) (deposed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refused[by] = true
	if b.deposed == term || voters-len(b.refused) > voters/2 {
		return false
	}
	b.deposed = term
	return true
}

// observe records the answers of a poll. The log's end must be read after the poll, because the log
// may grow during it. The results say whether entries were missing before, and are now.
func (b *Ballot) observe(id string, peers map[string]hello.Answer, log disk.End, leads bool) (before, now bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.polled = true
	if !leads {
		clear(b.refused)
	}
	for name, a := range peers {
		if leads && log.Less(disk.End{Term: a.LastTerm, Index: a.Last}) {
			b.deposed = log.Term
		}
		b.mark = max(b.mark, a.Marks[id])
		// Only the first answer counts, because all later votes of this node are on its disk.
		if !b.met[name] {
			b.met[name] = true
			b.votedUpTo = max(b.votedUpTo, a.Term)
		}
		// A leader that is found late replaces the clock's floor, which would make the next
		// hand-over fail.
		if a.Leads && b.clockFloor > 0 {
			b.votedUpTo, b.clockFloor = max(b.votedUpTo, a.Term), 0
		}
	}
	before = b.lostEntries
	b.lostEntries = log.Index < b.mark || before && log.Less(b.required)
	switch {
	case !b.lostEntries:
		b.required, b.abstains = disk.End{}, ""
	case !before:
		b.abstains = raftconf.NodeOf(id) + "'s disk was rolled back"
	}
	return before, b.lostEntries
}

// require sets the log that a candidate must have, from the voters that answered. If too few
// answered, it sets the reason to abstain.
func (b *Ballot) require(self string, log disk.End, heard []voterLog, missing []string) {
	intact := slices.DeleteFunc(slices.Clone(heard), func(v voterLog) bool { return !v.intact })
	all := 1 + len(heard) + len(missing)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case len(intact) >= all-all/2: // every majority has one of them
		b.required, b.abstains = best(intact), ""
	case len(missing) == 0:
		b.required, b.abstains = best(heard), ""
	case b.required != disk.End{}: // the result of an earlier poll still holds
	default:
		b.abstains = fmt.Sprintf("%s's disk was rolled back or lost writes: its Raft log ends at entry %d instead of %d, so %s doesn't vote until %s responds",
			self, log.Index, b.mark, self, strings.Join(missing, " and "))
	}
}

// voterLog describes the log of another voter.
type voterLog struct {
	end    disk.End
	intact bool // no node knows that the log was ever longer
}

// best returns the greatest end among the logs.
func best(of []voterLog) disk.End {
	var e disk.End
	for _, v := range of {
		if e.Less(v.end) {
			e = v.end
		}
	}
	return e
}

package election

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/hello"
)

func at(term, index uint64) disk.End { return disk.End{Term: term, Index: index} }

// A node that was frozen still acts as the leader when it hears of the next one. It may be elected
// again before its next poll, and must lead then.
func TestALeaderThatWasDeposedMayLeadAgain(t *testing.T) {
	b := Ballot{met: map[string]bool{}, refused: map[raft.ServerID]bool{}}
	others := func(log disk.End) map[string]hello.Answer {
		return map[string]hello.Answer{"b": {LastTerm: log.Term, Last: log.Index}}
	}
	b.observe("a/1", others(at(6, 12)), at(5, 10), true)
	if !b.Deposed(5) || b.Deposed(7) {
		t.Errorf("deposed in term 5: silent there %v, and when elected in term 7 %v", b.Deposed(5), b.Deposed(7))
	}
	b.observe("a/1", others(at(7, 14)), at(7, 14), true)
	if b.Deposed(7) {
		t.Error("the leader of term 7 keeps silent, and everybody has its log")
	}
}

// A restored disk has forgotten its votes, and the peers that it reaches may not know those terms.
func TestAForgottenVoteIsNotRepeated(t *testing.T) {
	var b Ballot
	known := clockTerm() + uint64(time.Hour) // as after a clock that was put back
	for _, forgotten := range []uint64{9, clockTerm(), known} {
		b.begin(7, map[string]hello.Answer{"b": {Term: forgotten}})
		if after, past := b.MayHaveVoted(forgotten); !past || after < forgotten {
			t.Errorf("a vote in term %d may be repeated; the candidate is to go on after %d", forgotten, after)
		}
	}
	b = Ballot{}
	b.begin(7, map[string]hello.Answer{"b": {Term: 9, Leads: true}})
	if _, past := b.MayHaveVoted(10); past {
		t.Error("there is a leader, and the vote for the next one is refused")
	}
}

// The node crashed while it saved a vote in term 10, of which the leader knows nothing yet.
func TestAVoteThatWasHalfSavedIsNotGiven(t *testing.T) {
	b := Ballot{met: map[string]bool{}}
	peers := map[string]hello.Answer{"b": {Term: 9, Leads: true}}
	b.begin(10, peers)
	b.observe("a/disk", peers, disk.End{}, false)
	if _, past := b.MayHaveVoted(10); !past {
		t.Error("the node votes in term 10")
	}
	if _, past := b.MayHaveVoted(11); past {
		t.Error("the node doesn't vote in term 11")
	}
}

func TestANodeThatLostEntriesVotesOnlyForTheBestLog(t *testing.T) {
	b, own := NewBallot(false), at(1, 5)
	b.observe("a/1", map[string]hello.Answer{"b": {Marks: map[string]uint64{"a/1": 8}}}, own, false)
	if b.require("a", own, []voterLog{{at(1, 8), true}}, []string{"c"}); b.Allows(at(1, 8)) {
		t.Error("it votes, although it may have committed more together with c")
	}
	if b.require("a", own, []voterLog{{at(1, 8), true}, {at(1, 9), true}}, nil); b.Allows(at(1, 8)) || !b.Allows(at(1, 9)) {
		t.Error("c has the best log, and is not the only one to get the vote")
	}
	for index, want := range []bool{true, false} {
		if _, lost := b.observe("a/1", nil, at(1, 8+uint64(index)), false); lost != want {
			t.Errorf("with entry %d: lost entries is %v", 8+index, lost)
		}
	}
}

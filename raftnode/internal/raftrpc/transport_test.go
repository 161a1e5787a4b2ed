package raftrpc

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/election"
)

func TestAHeartbeatWaitsOnlyForSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, begun := &contacts{longest: 100 * time.Millisecond}, time.Now()
		c.note("a", begun)
		if c.awaitSilence("b", nil); time.Since(begun) > 0 {
			t.Error("a follower that was never reached waits")
		}
		time.AfterFunc(60*time.Millisecond, func() { c.note("a", time.Now()) })
		if c.awaitSilence("a", nil); time.Since(begun) != 160*time.Millisecond {
			t.Errorf("after an entry at 60ms, the heartbeat is sent at %v", time.Since(begun))
		}
	})
}

// What isn't committed may lawfully be cut off, and what a disk accepted is committed only later.
func TestOnlyWhatIsCommittedIsMarked(t *testing.T) {
	m := disk.NewMarks()
	for _, x := range []struct{ last, committed, want uint64 }{{10, 8, 8}, {12, 20, 12}, {11, 11, 12}} {
		req := &raft.AppendEntriesRequest{PrevLogEntry: x.last - 1, Entries: []*raft.Log{{Index: x.last}}, LeaderCommitIndex: x.committed}
		raiseMark(m, "b/1", req, &raft.AppendEntriesResponse{Success: true})
		if got := m.Of("b/1"); got != x.want {
			t.Errorf("entry %d accepted, %d committed: marked %d, want %d", x.last, x.committed, got, x.want)
		}
	}
	raiseMark(m, "b/1", &raft.AppendEntriesRequest{PrevLogEntry: 30, LeaderCommitIndex: 30}, &raft.AppendEntriesResponse{LastLog: 12})
	if got := m.Of("b/1"); got != 12 {
		t.Errorf("a refusal raised the mark to %d", got)
	}
}

func TestProgressCountsOnlyInItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p progress
		p.answered("b", &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 9}, true)
		p.sending("b", 2)
		time.Sleep(time.Second)
		p.answered("b", &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 20}, true)
		if has, waited := p.of("b", 2); has != 9 || waited != time.Second {
			t.Errorf("after a late answer of term 1: entry %d, waited %v", has, waited)
		}
		if has, waited := p.of("b", 3); has != 0 || waited != 0 {
			t.Errorf("in term 3: entry %d, waited %v", has, waited)
		}
	})
}

func TestRaftSeesNoVoteRequestThatTheBallotRefuses(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		trans := &Transport{checks: Checks{Ballot: election.NewBallot(allowed)}}
		for _, req := range []any{&raft.RequestVoteRequest{Term: 1}, &raft.RequestPreVoteRequest{Term: 1}} {
			if refusal, _ := trans.refuse(req); (refusal == nil) != allowed {
				t.Errorf("%T, allowed %v: %+v", req, allowed, refusal)
			}
		}
	}
}

package raftnode

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
)

// lateAnswers is a connection whose answers wait while there is a channel, until that is closed.
type lateAnswers struct {
	net.Conn
	until *atomic.Pointer[chan struct{}]
}

func (c lateAnswers) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if until := c.until.Load(); until != nil {
		<-*until
	}
	return n, err
}

// sendHeartbeat sends one in a node's name, as the leader of a term.
func (c *cluster) sendHeartbeat(from, to string, term uint64) raft.AppendEntriesResponse {
	c.t.Helper()
	self, id := []byte(c.nodes[from].store.ID()), c.nodes[to].store.ID()
	req := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}, Term: term}
	var resp raft.AppendEntriesResponse
	if err := c.nodes[from].engine.Transport().NetworkTransport.AppendEntries(id, raft.ServerAddress(id), req, &resp); err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// The votes for a are under way when it hears the leader of the next term. They must not make it
// lead in that term.
func TestALateVoteWinsNoLaterTerm(t *testing.T) {
	var until atomic.Pointer[chan struct{}]
	tune := func(o *Options) {
		if dial := o.Dial; o.Self == "a" {
			o.Dial = func(ctx context.Context, to string) (net.Conn, error) {
				conn, err := dial(ctx, to)
				if err != nil {
					return nil, err
				}
				return lateAnswers{conn, &until}, nil
			}
		}
	}
	atEveryTTL(t, twoAndArbiter, tune, func(t *testing.T, s *stage) {
		a, arb := s.nodes["a"].state.Raft(), s.nodes["arb"]
		late := make(chan struct{})
		defer until.Store(nil)
		for _, peer := range []string{"b", "arb"} { // a connection that is open carries the request at once
			s.sendHeartbeat("a", peer, 1)
		}
		until.Store(&late)
		err := arb.TransferLeadership(t.Context(), "a")
		if synctest.Wait(); err != nil || a.State() != raft.Candidate {
			close(late)
			t.Fatalf("a is %v: %v", a.State(), err)
		}
		next := a.CurrentTerm() + 1
		s.sendHeartbeat("b", "a", next)
		close(late)
		time.Sleep(s.times.Heartbeat / 2)
		if a.State() != raft.Follower || a.CurrentTerm() != next {
			t.Errorf("a is %v in term %d, and b leads in term %d", a.State(), a.CurrentTerm(), next)
		}
	})
}

func TestAFollowerWithASlowDiskKeepsItsLeader(t *testing.T) {
	atEveryTTL(t, twoAndArbiter, nil, func(t *testing.T, s *stage) {
		s.crash("a")
		b := s.nodes["b"]
		_, reign := s.nodes["arb"].routes.Leader()
		s.disks["b"].slowDown(s.times.Stall * 9 / 10)
		s.until("a write", s.ttl, b.monitor.Appending)
		s.disks["b"].slowDown(0)
		time.Sleep(s.times.Stall * 8 / 10)
		if status := b.Status(); !status.Quorum {
			t.Errorf("b waits for its disk, and has heard its leader %v ago", status.LastContact)
		}
		s.propose(arbiter.Renew{Boot: boot("b")})
		if time.Sleep(s.ttl); reign.Err() != nil {
			t.Error("the leader lost its quorum")
		}
	})
}

// The transport answers heartbeats, but Raft must see them too, or it would start an election.
func TestHeartbeatsAloneKeepAFollower(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		leader, follower := c.leader(), c.follower()
		r := c.nodes[follower].state.Raft()
		term := r.CurrentTerm()
		c.nodes[leader].state.Raft().Shutdown()
		for range 40 {
			if resp := c.sendHeartbeat(leader, follower, term); !resp.Success || resp.Term != term || resp.LastLog != r.LastIndex() {
				t.Fatalf("in term %d the answer is %+v", term, resp)
			}
			if time.Sleep(c.timing().Heartbeat / 5); r.State() != raft.Follower {
				t.Fatalf("%s is %v", follower, r.State())
			}
		}
		if resp := c.sendHeartbeat(leader, follower, term-1); resp.Success || resp.Term != term {
			t.Errorf("a former leader gets %+v", resp)
		}
	})
}

package raftnode

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

// tap is a disk that tells of each entry before it is written.
type tap struct {
	storage
	entry func(*raft.Log)
}

func (d tap) StoreLogs(ls []*raft.Log) error {
	for _, l := range ls {
		d.entry(l)
	}
	return d.storage.StoreLogs(ls)
}

// A new disk's vote may be agreed by the leader and that disk alone; the third node may not have heard of it when
// the leader goes. Then the two that are left need each other's votes.
func TestANewVoteCountsWithWhoDoesNotKnowOfIt(t *testing.T) {
	for name, end := range map[string]func(*cluster, string){"the leader crashes": (*cluster).crash, "it is stopped": (*cluster).stop} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T, c *cluster) {
				var leader, lost, third string
				var chosen atomic.Bool
				c.tuneup = func(o *Options) {
					self := o.Self
					o.disk = func(s storage) storage {
						return tap{s, func(l *raft.Log) {
							if chosen.Load() && self == leader && givesAllAVote(l) {
								c.net.Cut(leader, third)
							}
						}}
					}
				}
				c.startAll()
				leader, lost = c.leader(), c.follower()
				third = other(c, leader, lost)
				c.propose(arbiter.Register{Boot: boot(third)})
				c.crash(lost)
				if err := os.RemoveAll(filepath.Join(c.dir, lost)); err != nil {
					t.Fatal(err)
				}
				chosen.Store(true)
				c.start(lost)
				c.until("the new disk votes", 10*time.Second, func() bool { return c.nodes[lost].Status().Admitted })
				end(c, leader)
				c.net.Heal()
				c.propose(arbiter.Renew{Boot: boot(third)})
			})
		})
	}
}

// The answer that gives a new disk its vote may be lost. If that node is elected next, no other
// leader can repeat the answer.
func TestANewDiskThatLeadsKnowsThatItVotes(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		n := c.nodes[c.leader()]
		n.state.SetLost(false)
		c.until("it votes", time.Second, func() bool { s := n.Status(); return s.State == Leader && s.Admitted && s.Problem == "" })
	})
}

// givesAllAVote says that an entry makes voters of three servers, and that there's no other.
func givesAllAVote(l *raft.Log) bool {
	if l.Type != raft.LogConfiguration {
		return false
	}
	s := raft.DecodeConfiguration(l.Data).Servers
	return len(s) == 3 && len(raftconf.VoterNames(s)) == 3
}

// A follower keeps the connections from its time as the leader, and they die when a peer restarts.
func TestAVoteIsNotAskedForOnlyOverAConnectionThatDiedLongAgo(t *testing.T) {
	for name, ask := range map[string]func(*Node, raft.ServerID, raft.RPCHeader) error{
		"pre-vote": func(n *Node, id raft.ServerID, h raft.RPCHeader) error {
			return n.engine.Transport().RequestPreVote(id, raft.ServerAddress(id), &raft.RequestPreVoteRequest{RPCHeader: h, Term: n.state.Raft().CurrentTerm() + 1}, &raft.RequestPreVoteResponse{})
		},
		"vote": func(n *Node, id raft.ServerID, h raft.RPCHeader) error {
			return n.engine.Transport().RequestVote(id, raft.ServerAddress(id), &raft.RequestVoteRequest{RPCHeader: h, Term: n.state.Raft().CurrentTerm() + 1}, &raft.RequestVoteResponse{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T, c *cluster) {
				c.startSettled()
				time.Sleep(time.Second)
				former, leader := c.leader(), c.follower()
				third := other(c, former, leader)
				if err := c.nodes[former].TransferLeadership(t.Context(), leader); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				c.stop(third)
				c.start(third)
				time.Sleep(time.Second)
				self := []byte(c.nodes[former].store.ID())
				header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}
				if err := ask(c.nodes[former], c.nodes[third].store.ID(), header); err != nil {
					t.Errorf("%s runs, and wasn't asked: %v", third, err)
				}
			})
		})
	}
}

package raftnode

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
)

// Finding the leader without Raft.
//
// Raft names a leader only to the nodes that the leader can connect to, and doesn't say whether they
// can connect to the leader. A healthy holder would lose its lease over either, and be fenced. So a
// node that knows no leader, or gets no answer, asks every peer. It sends its requests to the one
// that says it leads, or has them relayed by a peer that names it (port.go). A leader that a node
// can't ask in either way hands over.
//
// Raft's own streams are never relayed or reversed. They go only to an address that a file has named
// (addresses.go), so that a copy of a machine can't vote beside the original.

// seek asks one peer for the leader whenever that is wanted, until the node closes.
func (n *Node) seek(ctx context.Context, peer string) {
	for n.leader.awaitSearch(ctx) {
		pause := n.timing.Pace / 5
		n.leader.asking(peer)
		i, err := n.helloBy(ctx, route{leader: peer})
		switch detour := (route{i.Leader, peer}); {
		case err != nil || n.ended() != nil:
			pause = n.timing.Pace / 2
		case i.Relays && n.detours[detour] != nil && n.leader.silence(i.Leader) >= n.timing.Heartbeat/4:
			_, _ = n.helloBy(ctx, detour) // it has noted the answer
		}
		wire.Pause(ctx, nil, pause)
	}
}

// doubtRoute has the leader sought for as long as requests may go on failing unnoticed.
func (n *Node) doubtRoute() { n.leader.doubtFor(2 * n.timing.Attempt) }

// helloBy asks the node at the end of a route who it is, within a heartbeat, and notes whether it leads.
// A relay counts only if it overtakes a direct question. Otherwise a slow network would change the
// route back and forth, and each change ends the beat that is under way.
func (n *Node) helloBy(ctx context.Context, to route) (i introduction, _ error) {
	ctx, cancel := context.WithTimeout(ctx, n.timing.Heartbeat)
	defer cancel()
	began := time.Now()
	if err := n.linkOf(to).Call(ctx, wire.AskHello, nil, &i); err != nil {
		return i, err
	}
	if to.via == "" {
		n.leader.answered(to.leader)
	}
	switch {
	case n.mayBeACopy(i):
		now, _ := n.leader.route()
		n.leader.lose(now)
	case i.Leads && (to.via == "" || n.leader.silence(to.leader) > time.Since(began)):
		n.leader.found(claim{to, i.Term})
	}
	return i, nil
}

// mayBeACopy reports whether a peer knows that this node's disk had more than it has. If another
// machine has that disk too, this one must not renew in its name, so it waits for Raft's word.
func (n *Node) mayBeACopy(i introduction) bool {
	r := n.currentRaft()
	return r != nil && !n.isLost() && i.Has[string(n.store.id())] > r.LastIndex()
}

func (n *Node) linkOf(r route) *wire.Link {
	if r.via != "" {
		return n.detours[r]
	}
	return n.links[r.leader]
}

// linkTo is the link for requests to the leader, which may be relayed.
func (n *Node) linkTo(leader string) *wire.Link {
	if now, _ := n.leader.route(); now.leader == leader {
		return n.linkOf(now)
	}
	return n.links[leader]
}

// stranded reports whether this node knows a leader, and has found no way to ask it.
func (n *Node) stranded() bool {
	to, _ := n.leader.route()
	return to.via == "" && n.leader.sought() && n.leader.silence(to.leader) >= n.timing.Heartbeat
}

// rescue hands leadership over when a follower is stranded: to a node that this follower can ask, and
// that can win the election without this one.
func (n *Node) rescue(ctx context.Context, r *raft.Raft, peers map[string]introduction) {
	if n.guests.LoadLevel() != wire.Calm { // then a leader that seems out of reach is just slow
		return
	}
	voters := votersOf(r.GetConfiguration().Configuration().Servers)
	names := slices.Sorted(maps.Keys(peers))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(n.rank(a), n.rank(b)) })
	for _, follower := range names {
		if i := peers[follower]; !i.Stranded || i.Leader != n.opt.Self {
			continue
		}
		for _, to := range names {
			votes := slices.DeleteFunc(slices.Clone(peers[to].Reaches), func(name string) bool { return name == n.opt.Self || !slices.Contains(voters, name) })
			if to == follower || 1+len(votes) <= len(voters)/2 || !n.stillReaches(ctx, follower, []string{to}) || !n.stillReaches(ctx, to, votes) {
				continue
			}
			err := n.TransferLeadership(ctx, to)
			n.log.Warn(handOverOutcome(err), "to", to, "reason", follower+" can't connect to this node", "err", err)
			return
		}
	}
}

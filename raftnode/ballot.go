package raftnode

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
)

// A voter that forgot.
//
// A node whose log ends before its mark (marks.go) forgot what it had agreed to: its disk was put
// back to an older copy, or the whole machine was, with the daemon running. Its vote could make a
// leader of a node that doesn't know what was agreed either, and then one epoch is given to two
// nodes.
//
// So it doesn't vote until it has heard from so many others that every majority has one of them.
// The best of their logs has all that was ever agreed, by Raft's own argument (the paper, section
// 5.4). From then on the node votes for nobody who has less than that, until a leader has given it
// what it lacks. It stays the same voter: to admit it as a new one takes two changes of membership,
// and two nodes that need them at once would leave no quorum.
//
// It may also have forgotten in which terms it voted, and the others that it reaches may not know
// those terms. If it voted twice in a term, there would be two leaders of that term. They would
// write different entries with the same index and term, and Raft takes those for the same. So a
// node that starts and finds no leader votes only in terms greater than the time in nanoseconds,
// and so greater than all before. A random number is added, because the clock may have been put
// back, too: then the next term may be less than a forgotten one, but hardly the same. All this
// costs such a start one more election time-out.
//
// When all others are heard and too many of them forgot, the best log is all that is left, and it
// counts. So machines that lose power together, on disks that lie about what they wrote, come back
// by themselves.

// end is where a log ends. Of two logs, the one with the greater end has every committed entry of
// the other.
type end struct{ Term, Index uint64 }

func (e end) less(than end) bool {
	return e.Term < than.Term || e.Term == than.Term && e.Index < than.Index
}

// ballot says for whom this node may vote, besides what Raft demands.
type ballot struct {
	mu     sync.Mutex
	asked  bool            // the others were asked about this disk since the start
	met    map[string]bool // those that answered
	over   uint64          // this node may have voted in the terms up to here, and forgotten it
	blind  uint64          // or up to here, by the clock: it found no leader at its start, and has met none since
	had    uint64          // this disk's mark, as the others know it
	lapsed bool            // the disk has less than that, or less than least
	least  end             // when lapsed: what a candidate's log must have
	waits  string          // when lapsed: why this node can't vote for anybody yet
	// deposed is the term in which this node led, and another had more of the log than its leader.
	// Either there is a newer leader, or this node was put back, memory and all. It keeps silent in
	// that term, so that the others elect one of them.
	deposed uint64
	refused map[raft.ServerID]bool // those that have another entry than this node wrote as the leader
}

// allows says whether a candidate with this log may have this node's vote. This node may be the
// candidate.
func (b *ballot) allows(log end) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.asked && (!b.lapsed || b.waits == "" && !log.less(b.least))
}

// begin notes, when this node has just asked the others for the first time, in which terms it may
// have voted. A leader's term is no less than those, and that is noted when the leader is met.
//
// Its own term always counts. Raft saves a vote in two writes, and after a crash between them it
// would vote for its previous candidate without a look at that one's log (hashicorp/raft issue
// 661).
func (b *ballot) begin(own uint64, peers map[string]introduction) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.over = own
	over := max(own, clock())
	for _, i := range peers {
		if i.Leads {
			return
		}
		over = max(over, i.Term)
	}
	b.blind = over + rand.Uint64N(uint64(time.Millisecond))
}

// clock is the time as a term.
func clock() uint64 { return uint64(max(time.Now().UnixNano(), 0)) }

// past says that this node may have voted in a term, and forgotten it. Then the candidate needs a
// term after the one that is returned: by now the time is past what other voters noted at their
// start, and they don't refuse once more.
func (b *ballot) past(term uint64) (after uint64, past bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	over := max(b.over, b.blind)
	return max(over, clock()), term <= over
}

func (b *ballot) wasAsked() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.asked
}

// silent says that this node must not lead in a term any longer.
func (b *ballot) silent(term uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.deposed == term
}

// refuse notes who refuses the entries of this leader of a term. With so many against it that it
// can't have anything agreed, it is deposed.
func (b *ballot) refuse(by raft.ServerID, term uint64, voters int) (deposed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refused[by] = true
	if b.deposed == term || voters-len(b.refused) > voters/2 {
		return false
	}
	b.deposed = term
	return true
}

// state says whether this node knows that it forgot, and what it waits for, if it doesn't vote.
func (b *ballot) state() (lapsed bool, waits string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lapsed, b.waits
}

// hear takes in what others said, and where this node's log ended after that. The log may have
// grown in between.
func (b *ballot) hear(id string, peers map[string]introduction, log end, leads bool) (before, now bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.asked = true
	if !leads {
		clear(b.refused)
	}
	for name, i := range peers {
		if leads && log.less(end{i.LastTerm, i.Last}) {
			b.deposed = log.Term
		}
		b.had = max(b.had, i.Has[id])
		if !b.met[name] { // once: from then on this node's votes are on its disk
			b.met[name] = true
			b.over = max(b.over, i.Term)
		}
		if i.Leads && b.blind > 0 { // as if it had been found at the start; else the next hand-over would fail
			b.over, b.blind = max(b.over, i.Term), 0
		}
	}
	before = b.lapsed
	b.lapsed = log.Index < b.had || before && log.less(b.least)
	switch {
	case !b.lapsed:
		b.least, b.waits = end{}, ""
	case !before:
		b.waits = nodeOf(raft.ServerID(id)) + "'s disk was put back to an older copy"
	}
	return before, b.lapsed
}

// judge decides for whom a node that forgot may vote, by the other voters that answered and those
// that didn't.
func (b *ballot) judge(self string, log end, heard []voter, missing []string) {
	whole := slices.DeleteFunc(slices.Clone(heard), func(v voter) bool { return !v.whole })
	all := 1 + len(heard) + len(missing)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case len(whole) >= all-all/2: // every majority has one of them
		b.least, b.waits = best(whole), ""
	case len(missing) == 0:
		b.least, b.waits = best(heard), ""
	case b.least != end{}: // it was told before, and that still holds
	default:
		b.waits = fmt.Sprintf("%s's disk was put back to an older copy, or lost writes: its log ends at entry %d and had %d. So %s doesn't vote until %s answers",
			self, log.Index, b.had, self, strings.Join(missing, " and "))
	}
}

// voter is what another voter says of its log.
type voter struct {
	end   end
	whole bool // nobody knows that it had more
}

func best(of []voter) end {
	var e end
	for _, v := range of {
		if e.less(v.end) {
			e = v.end
		}
	}
	return e
}

// examine compares this node's disk with what the others know of it, and sets the ballot by that.
func (n *Node) examine(ctx context.Context, r *raft.Raft, peers map[string]introduction) {
	log := n.logEnd(r)
	leads := r.State() == raft.Leader && log.Term == r.CurrentTerm() // with its first entry as the leader
	for _, i := range peers {
		for node, ago := range i.Restored {
			n.marks.restored(node, ago)
		}
	}
	if !n.ballot.wasAsked() {
		n.ballot.begin(r.CurrentTerm(), peers)
	}
	before, lapsed := n.ballot.hear(string(n.store.id()), peers, log, leads)
	switch {
	case !lapsed && before:
		n.log.Warn("this node has recovered its missing log entries, and votes again", "index", log.Index)
	case lapsed:
		if !before {
			n.marks.restored(n.opt.Self, 0)
			n.log.Error("this node's disk was put back to an older copy, or lost writes: it doesn't vote until the other voters have reported which entries it lost", "index", log.Index)
		}
		heard, missing := n.otherVoters(ctx, peers)
		n.ballot.judge(n.opt.Self, log, heard, missing)
	}
	n.compareReplicas(ctx, r, peers)
}

// otherVoters asks the other voters how far their logs go. Logs grow meanwhile, so what was known
// of them is noted first.
func (n *Node) otherVoters(ctx context.Context, peers map[string]introduction) (heard []voter, missing []string) {
	had := n.marks.all()
	for _, i := range peers {
		for id, index := range i.Has {
			had[id] = max(had[id], index)
		}
	}
	now, _ := n.helloAll(ctx)
	servers := n.introduce().Servers
	if formed := newest(now); formed != nil { // what this node knows may be old
		servers = formed.Servers
	}
	for _, s := range servers {
		name := nodeOf(raft.ServerID(s.ID))
		if !s.Voter || name == n.opt.Self {
			continue
		}
		switch i := now[name]; {
		case n.isOdd(raft.ServerID(s.ID)):
			heard = append(heard, voter{}) // its log doesn't count
		case i.ID == s.ID && len(i.Servers) > 0:
			heard = append(heard, voter{end{i.LastTerm, i.Last}, i.Last >= had[s.ID]})
		default:
			missing = append(missing, name)
		}
	}
	return heard, missing
}

// logEnd is where this node's log ends, or the snapshot that replaced it.
func (n *Node) logEnd(r *raft.Raft) end {
	e := end{Index: r.LastIndex()}
	var l raft.Log
	if e.Index == 0 || n.store.bolt.GetLog(e.Index, &l) == nil {
		e.Term = l.Term
		return e
	}
	snaps, _ := n.store.snaps.List()
	for _, s := range snaps {
		if s.Index == e.Index {
			e.Term = s.Term
		}
	}
	return e // without a term when the entry is just being replaced
}

// putBack says, as the leader, that a disk has less than it had acknowledged. Raft gives it what it
// lacks.
func (n *Node) putBack(id raft.ServerID, has, had uint64) {
	n.marks.restored(nodeOf(id), 0)
	if n.said.ok("put back " + string(id)) {
		n.log.Warn("a voter's disk was put back to an older copy, or lost writes; sending it the missing entries", "target", nodeOf(id), "index", has, "had", had)
	}
}

// errForgot says that a vote doesn't count: who gave it forgot what it had agreed to, and doesn't
// know that.
var errForgot = errors.New("its disk was put back to an older copy, and its vote doesn't count")

// helloNow asks a node who it is, over the connection that there is and over a new one: a machine
// that was put back as a whole doesn't know its connections any more. The first answer counts, and
// the other is waited for: to give it up would end a connection that is well.
func (n *Node) helloNow(ctx context.Context, name string) (introduction, error) {
	type answer struct {
		i   introduction
		err error
	}
	got := make(chan answer, 2)
	limit := time.After(n.timing.Heartbeat / 2) // or the vote comes too late to count
	hello := func(l *wire.Link, end func()) {
		defer end()
		ctx, cancel := context.WithTimeout(ctx, n.timing.Heartbeat)
		defer cancel()
		var a answer
		a.err = l.Call(ctx, wire.AskHello, nil, &a.i)
		got <- a
	}
	var c net.Conn
	anew := n.link(name, func(ctx context.Context) (_ net.Conn, err error) {
		c, err = n.port.dial(ctx, wire.KindRequest, name)
		return c, err
	})
	hangUp := func() {
		if c != nil {
			c.Close()
		}
	}
	if !n.port.spawn(func() { hello(anew, hangUp) }) || !n.port.spawn(func() { hello(n.links[name], func() {}) }) {
		return introduction{}, net.ErrClosed
	}
	var a answer
	for range 2 {
		select {
		case a = <-got:
		case <-limit:
			return introduction{}, errNoResult
		}
		if a.err == nil {
			break
		}
	}
	return a.i, a.err
}

// vouch says why a voter's vote doesn't count. The voter itself may not know yet that it forgot.
//
// Only its own word is proof. A voter that is too busy to answer was hardly put back just now, and
// without its vote a healthy cluster may have no leader for as long as that lasts.
func (n *Node) vouch(ctx context.Context, id raft.ServerID) error {
	had := n.marks.of(id)
	if had == 0 || n.links[nodeOf(id)] == nil {
		return nil
	}
	i, err := n.helloNow(ctx, nodeOf(id))
	switch {
	case err != nil:
		n.log.Debug("counting a vote although the voter's log could not be checked", "target", nodeOf(id), "err", err)
	case len(i.Servers) == 0: // it is being stopped, and says nothing of its log any more
	case i.ID == string(id) && i.Last < had && !i.Lapsed:
		return fmt.Errorf("%w: its log ends at entry %d and had %d", errForgot, i.Last, had)
	}
	return nil
}

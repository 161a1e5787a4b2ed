package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// route is a leader, and the peer that relays this node's requests to it: "" for none.
type route struct{ leader, via string }

// claim is a leader with its term.
type claim struct {
	route
	term uint64
}

// leadership is who leads, as far as this node knows, and how to ask it. It only says where requests
// go: a wrong guess costs time, because the answer is a committed entry whatever way it takes.
type leadership struct {
	mu      sync.Mutex
	byRaft  claim // Raft knows a leader only while that one can connect to this node
	byPeers claim // what the leader itself answered (seek.go)
	now     route
	reign   context.Context // ends at the next change
	depose  context.CancelFunc

	doubt  time.Time            // until then the route is in doubt, since a request went unanswered
	wake   chan struct{}        // is closed when a search begins
	silent map[string]time.Time // since when a peer owes the answer to a search
}

// get returns the leader, "" for nobody, and a context that ends when it or its route changes.
func (l *leadership) get() (string, context.Context) {
	r, reign := l.route()
	return r.leader, reign
}

func (l *leadership) route() (route, context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reign == nil {
		l.reign, l.depose = context.WithCancel(context.Background())
	}
	return l.now, l.reign
}

// awaitChange returns when a reign or ctx has ended.
func awaitChange(ctx, reign context.Context) {
	select {
	case <-reign.Done():
	case <-ctx.Done():
	}
}

// awaitLeader returns when a node leads or ctx is done, and reports whether it had to wait.
func (l *leadership) awaitLeader(ctx context.Context, name string) (waited bool) {
	for leader, reign := l.get(); leader != name && ctx.Err() == nil; leader, reign = l.get() {
		awaitChange(ctx, reign)
		waited = true
	}
	return waited
}

// change makes a change under the lock, and chooses the route anew.
func (l *leadership) change(do func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	do()
	next, found := l.byRaft.route, l.byPeers
	if found.leader != "" && (next.leader == "" || found.term > l.byRaft.term || found.leader == next.leader && found.via != "") {
		next = found.route
	} else {
		l.byPeers = claim{}
	}
	if next != l.now && l.reign != nil {
		l.depose()
		l.reign = nil
	}
	l.now = next
	if l.wake != nil && l.wanted() {
		close(l.wake)
		l.wake = nil
	}
}

// fromRaft takes Raft's word, which may be that nobody leads.
func (l *leadership) fromRaft(name string, term uint64) {
	l.change(func() { l.byRaft = claim{route{leader: name}, term} })
}

// found takes a leader's answer. Within a term the first route stays, but for a direct one.
func (l *leadership) found(c claim) {
	l.change(func() {
		if c.term > l.byPeers.term || c.term == l.byPeers.term && c.via == "" {
			l.byPeers = c
		}
	})
}

// lose forgets a route that failed, unless it is Raft's own word.
func (l *leadership) lose(r route) {
	l.change(func() {
		if l.byPeers.route == r {
			l.byPeers = claim{}
		}
	})
}

// doubtFor has the leader sought for a while, although one is known; 0 ends that.
func (l *leadership) doubtFor(d time.Duration) {
	l.change(func() { l.doubt = time.Now().Add(d) })
}

// wanted reports whether the leader is to be sought. The lock is held.
func (l *leadership) wanted() bool { return l.now.leader == "" || time.Now().Before(l.doubt) }

// sought is [leadership.wanted] with the lock. Only during a search is a peer's silence fresh.
func (l *leadership) sought() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.wanted()
}

// awaitSearch returns when the leader is to be sought, or with false when ctx is done.
func (l *leadership) awaitSearch(ctx context.Context) bool {
	l.mu.Lock()
	if l.wanted() {
		l.mu.Unlock()
		return ctx.Err() == nil
	}
	if l.wake == nil {
		l.wake = make(chan struct{})
	}
	wake := l.wake
	l.mu.Unlock()
	select {
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// asking records that a peer owes an answer, until [leadership.answered].
func (l *leadership) asking(peer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.silent == nil {
		l.silent = map[string]time.Time{}
	}
	if _, owes := l.silent[peer]; !owes {
		l.silent[peer] = time.Now()
	}
}

func (l *leadership) answered(peer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.silent, peer)
}

// silence is for how long a peer has owed an answer.
func (l *leadership) silence(peer string) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if since, owes := l.silent[peer]; owes {
		return time.Since(since)
	}
	return 0
}

// trackLeader keeps up with who leads. Raft doesn't announce every change, so its word is also asked for regularly.
func (n *Node) trackLeader(ctx context.Context) {
	seen := make(chan raft.Observation, 16)
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	var registered *raft.Raft
	tick := time.NewTicker(n.timing.Pace / 5)
	defer tick.Stop()
	for {
		pause := n.timing.Pace / 5
		if r := n.currentRaft(); r != nil {
			if r != registered {
				r.RegisterObserver(observer)
				registered = r
			}
			term := r.CurrentTerm() // first: a former leader must not get the term of its successor
			_, id := r.LeaderWithID()
			n.leader.fromRaft(nodeOf(id), term)
			n.adaptTimeouts(r)
			if id != "" { // the end of a known leader is announced
				pause = n.steadyPause()
			}
		}
		tick.Reset(pause)
		select {
		case <-seen:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// steadyPause is how often Raft is asked while a leader is known. With guests the time-outs must
// follow their strain, which nothing announces.
func (n *Node) steadyPause() time.Duration {
	if n.opt.arbitersOnly() || n.fsm.hasGuests() {
		return n.timing.Pace
	}
	return 10 * n.timing.Pace
}

// follow takes the leader's pushes: without them this node's log would learn of a commit one
// commit time-out later, and one that the leader doesn't send its log to would learn nothing.
func (n *Node) follow(ctx context.Context) {
	for ctx.Err() == nil {
		to, reign := n.leader.route()
		if to.leader == "" || to.leader == n.opt.Self {
			awaitChange(ctx, reign)
			continue
		}
		sub, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(reign, cancel)
		err := n.linkOf(to).Stream(sub, wire.AskWatch, func(_ json.RawMessage, r *arbiter.Record) error {
			if r != nil {
				n.feed.Agreed(*r)
			}
			return nil
		})
		stop()
		cancel()
		if err != nil && !errors.Is(err, context.Canceled) {
			n.log.Debug("ledger push ended", "leader", to.leader, "via", to.via, "err", err)
			n.leader.lose(to)
			n.doubtRoute()
		}
		wire.Pause(ctx, reign.Done(), n.timing.Pace/10)
	}
}

// openFeed reads the ledger through a commit once; from then on this node's record is newer than
// whatever it showed before it was restarted.
func (n *Node) openFeed(ctx context.Context) {
	for ctx.Err() == nil {
		if _, err := n.Read(ctx); err == nil {
			return
		}
		wire.Pause(ctx, nil, n.timing.Pace/2)
	}
}

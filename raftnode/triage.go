package raftnode

import (
	"context"
	"errors"
	"math"
	"runtime"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
)

// triage keeps a leader from beginning more for its guests than it can finish in time. Without it
// every answer would come too late, and all leases would end together.
//
// It admits as many requests at once as were finished within the last span, so each takes about that
// long at most (Little's law). The others wait, holders first, and are turned away after a while.
type triage struct {
	span time.Duration

	mu          sync.Mutex
	underway    int
	unbegun     int       // of those, how many still wait for a processor
	closedUntil time.Time // to all but holders, because one of those was turned away
	finished    float64   // each counts less as it ages
	countAt     time.Time
	waiting     []*waiter // the next one first
}

const (
	alwaysAdmitted = 64 // requests may be under way, however slowly they end
	mostUnbegun    = 64 // more would wait for a processor in the order of their arrival
	// closedFor is how long only holders are served after one was turned away. It gets to renew
	// or to release first, or it would be fenced for the arbiters' fault.
	closedFor = wire.ComeBack * 3 / 2
)

type waiter struct {
	standing
	admitted chan struct{}
}

// standing orders requests. The oldest unbroken lease comes first: if some must end, then the same
// few, and not each in turn.
type standing struct {
	holds bool      // a group, or is its suspect
	since time.Time // its lease is unbroken; now, if it has ended
}

func (s standing) before(other standing) bool {
	return s.holds && (!other.holds || s.since.Before(other.since))
}

var errTurnedAway = &wire.Error{Code: wire.Later, Text: "the arbiters are overloaded, and renew the oldest leases first"}

// enter waits for a place, for half of the time that ctx has left. If it gets one, begin and leave
// must follow.
func (t *triage) enter(ctx context.Context, of func() standing) (admitted bool) {
	t.mu.Lock()
	closed := time.Now().Before(t.closedUntil)
	free := !closed && len(t.waiting) == 0 && t.take()
	t.mu.Unlock()
	if free {
		return true
	}
	w := &waiter{of(), make(chan struct{})}
	if closed && !w.holds {
		return false
	}
	t.mu.Lock()
	at := sort.Search(len(t.waiting), func(i int) bool { return w.before(t.waiting[i].standing) })
	t.waiting = slices.Insert(t.waiting, at, w)
	t.admit()
	t.mu.Unlock()

	until, _ := ctx.Deadline()
	patience := time.Until(until) / 2 // the guest is to hear of it before it asks another arbiter
	wire.Pause(ctx, w.admitted, patience)
	t.mu.Lock()
	defer t.mu.Unlock()
	if at = slices.Index(t.waiting, w); at < 0 {
		return true
	}
	t.waiting = slices.Delete(t.waiting, at, at+1)
	if w.holds && !errors.Is(ctx.Err(), context.Canceled) && patience >= t.span {
		t.closedUntil = time.Now().Add(closedFor)
	}
	return false
}

// begin notes that an admitted request has got a processor.
func (t *triage) begin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unbegun--
	t.admit()
}

// reopen forgets that a holder was turned away: it waited for a leader that is gone.
func (t *triage) reopen() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closedUntil = time.Time{}
}

// behind reports whether many holders wait.
func (t *triage) behind() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.waiting) > alwaysAdmitted && t.waiting[alwaysAdmitted].holds
}

// leave gives a place to the next.
func (t *triage) leave(finished bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.age()
	if t.underway--; finished {
		t.finished++
	}
	t.admit()
}

func (t *triage) admit() {
	for len(t.waiting) > 0 && t.take() {
		close(t.waiting[0].admitted)
		t.waiting = t.waiting[1:]
	}
}

func (t *triage) take() bool {
	if t.age(); t.unbegun >= mostUnbegun || t.underway >= max(alwaysAdmitted, int(t.finished)) {
		return false
	}
	t.underway++
	t.unbegun++
	return true
}

func (t *triage) age() {
	now := time.Now()
	t.finished, t.countAt = t.finished*math.Exp(-float64(now.Sub(t.countAt))/float64(t.span)), now
}

// inTurn does what a guest asks for, when its turn has come.
func (n *Node) inTurn(ctx context.Context, space, guest string, do func() (wire.Agreed, error)) (wire.Agreed, error) {
	if !n.crowd.large() {
		return do()
	}
	begun := time.Now()
	if !n.triage.enter(ctx, func() standing { return n.fsm.standing(space, guest) }) {
		n.crowd.noteBeat(time.Now(), max(time.Since(begun), overloadedBeat))
		return wire.Agreed{}, errTurnedAway
	}
	runtime.Gosched() // the answers to earlier requests come first, and so does Raft
	n.triage.begin()
	a, err := do()
	n.triage.leave(err == nil)
	n.crowd.noteBeat(time.Now(), time.Since(begun))
	return a, err
}

// serveGuest answers a guest's request. A refusal costs half as much as a renewal, so it comes last.
func (a *asker) serveGuest(ctx context.Context, req wire.Request) {
	n := a.node
	a.asking.Add(1)
	defer a.asking.Add(-1)
	got, err := n.inTurn(ctx, a.space, a.peer, func() (wire.Agreed, error) { return a.handleGuest(ctx, req) })
	if wire.TurnedAway(err) {
		n.crowd.giveWay()
	}
	a.agreed(req.ID, got, err)
}

// renewals is when a node's beats were applied. No grant rests on these times.
type renewals struct {
	last  time.Time
	since time.Time // no pause was as long as its ttl
}

func (r renewals) with(at time.Time, ttl time.Duration) renewals {
	if at.Sub(r.last) >= ttl {
		return renewals{at, at}
	}
	return renewals{at, r.since}
}

func (m *machine) standing(space, node string) standing {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.space(space)
	n, beats := s.record.Nodes[node], s.beats[node]
	return standing{s.record.Involves(n.Boot), beats.with(time.Now(), n.TTL()).since}
}

package raftnode

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// triage chooses the requests of a round, so that a leader begins no more than it can finish in time.
// Without it every answer would come too late, and all leases would end together.
//
// The time of the disks and the network is paid once a round, and a refusal costs nearly as much as a
// renewal. So holders are turned away only when several rounds in a row were too slow, and the other nodes at once.
type triage struct {
	span     time.Duration // of a round. A request may have to wait for two
	standing func(space, guest string) standing
	guests   func() int64

	took        time.Duration // the last round
	fit         int           // requests would have taken a span at its pace
	room        int           // for holders. It follows fit, but falls by half at most; 0 at first
	closedUntil time.Time     // to challenges, because a holder was turned away
}

const (
	smallestRound = 32
	// servedPerRefusal sets the pause of those who are turned away, so that their tries leave time for the others.
	servedPerRefusal = 8
)

// standing orders requests. The oldest unbroken lease comes first: if some must end, then the same
// few, and not each in turn.
type standing struct {
	holds bool      // a group, or is its suspect
	since time.Time // its lease is unbroken; now, if it has ended
}

// The classes of requests, in the order in which they are served. The last two are not.
const (
	ofHolder = iota
	ofOther  // but for its beats
	idleBeat
	heldBack
	givenUp
)

// choose splits the waiting requests into the next round and the rest.
func (t *triage) choose(now time.Time, waiting []*ticket) (round, rest []*ticket) {
	most := max(smallestRound, t.fit/3) // the rest is the holders' reserve
	if len(waiting) > most || slices.ContainsFunc(waiting, func(w *ticket) bool { return t.classOf(now, w) >= heldBack }) {
		count := t.rank(now, waiting)
		most = min(max(most, count[ofHolder]+smallestRound), t.roomNow(), len(waiting)-count[heldBack]-count[givenUp])
	}
	size := 0
	for i, w := range waiting {
		if size += len(w.item.Command); i == most || size > entryBytes && i > 0 {
			return waiting[:i:i], waiting[i:]
		}
	}
	return waiting, nil
}

func (t *triage) roomNow() int { return max(smallestRound, cmp.Or(t.room, int(t.guests()))) }

// rank sorts requests, and counts those of each class.
func (t *triage) rank(now time.Time, waiting []*ticket) (count [givenUp + 1]int) {
	known := map[caller]standing{} // a guest may ask for thousands of groups, and its standing depends on all
	for _, w := range waiting {
		if who := (caller{space: w.item.Space, node: w.guest}); w.since.IsZero() {
			if known[who].since.IsZero() {
				known[who] = t.standing(who.space, who.node)
			}
			w.standing = known[who]
		}
		if !w.holds || challenges(w.command) {
			w.standing = standing{since: w.came}
		}
		if now.After(w.until) {
			t.closeFor(w, now.Add(wire.ComeBack))
		}
	}
	for _, w := range waiting {
		w.class = t.classOf(now, w)
		count[w.class]++
	}
	slices.SortFunc(waiting, func(a, b *ticket) int {
		return cmp.Or(a.class-b.class, a.since.Compare(b.since), a.came.Compare(b.came))
	})
	return count
}

func (t *triage) classOf(now time.Time, w *ticket) int {
	switch {
	case now.After(w.until):
		return givenUp
	case now.Before(t.closedUntil) && challenges(w.command):
		return heldBack
	case w.holds:
		return ofHolder
	case w.beat():
		return idleBeat
	}
	return ofOther
}

// finished notes how long a round took.
func (t *triage) finished(requests int, took time.Duration) {
	t.took, t.fit = took, int(time.Duration(requests)*t.span/max(took, time.Millisecond))
	room := t.roomNow()
	if took > t.span {
		room = min(room, int(t.guests())) / 2
	} else if took > t.span/2 {
		room = min(room, int(t.guests())) * 7 / 8
	}
	t.room = max(room, t.fit)
}

// turnAway splits off the requests that can't wait for another round, and says for how long their
// nodes are to stay away.
func (t *triage) turnAway(now time.Time, rest []*ticket) (stay, away []*ticket, pause time.Duration) {
	pause = t.span * time.Duration(servedPerRefusal*t.guests()) / time.Duration(max(t.fit, t.roomNow()/2))
	pause = min(max(pause, wire.ComeBack), wire.LongestAbsence)
	for _, w := range rest {
		if w.until.Sub(now) > min(t.took, t.span)+t.span/4 {
			stay = append(stay, w)
			continue
		}
		away = append(away, w)
		t.closeFor(w, now.Add(pause))
	}
	return stay, away, pause
}

// closeFor holds challenges back until a holder that was not served is back. It gets to renew or to release
// first, or it would be fenced for the arbiters' fault. One that gave them less than a span closes nothing.
func (t *triage) closeFor(w *ticket, back time.Time) {
	if until := back.Add(wire.ComeBack / 2); w.holds && w.until.Sub(w.came) >= t.span && until.After(t.closedUntil) {
		t.closedUntil = until
	}
}

// challenges reports whether a command takes a group from another node.
func challenges(c arbiter.Command) bool {
	take, is := c.(arbiter.Take)
	return is && !take.Seen.Holder.IsZero() && take.Seen.Holder.Node != take.Boot.Node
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

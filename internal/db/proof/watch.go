package proof

import (
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Watch tells a cause that passes from one that lasts. Call Note about once a second, and ask Down
// and Successor at any time. The zero value is ready.
type Watch struct {
	epoch             uint64
	stalled, unproved lasting
	opening           lasting
	proved            bool // a partner was proved in this epoch
	away              bool // see [Case.AwayOnPurpose]
}

// lasting is since when something is so, without a break.
type lasting struct {
	is    bool
	since time.Duration
}

func (l *lasting) note(now time.Duration, is bool) {
	if is != l.is {
		*l = lasting{is, now}
	}
}

// shown is a cause as people get it: [problem.DatabaseSettling] until its patience has run out.
func (l lasting) shown(now time.Duration, c cause) problem.Problem {
	if c.patience > 0 && (!l.is || now < l.since+c.patience) {
		return problem.Problem{Code: problem.DatabaseSettling, Node: c.Node, What: c.What}
	}
	return c.Problem
}

// Note takes how the database stands. Each holder begins anew, once it has the addresses up.
func (w *Watch) Note(now time.Duration, c Case) {
	if epoch := c.group().Epoch; epoch != w.epoch {
		*w = Watch{epoch: epoch}
	}
	w.opening.note(now, c.opening())
	if !c.held() {
		*w = Watch{epoch: w.epoch, opening: w.opening}
		return
	}
	partner, _ := c.successor()
	w.stalled.note(now, !c.down().IsZero())
	away := c.AwayOnPurpose()
	if w.away && !away { // the standby gets the usual time to catch up
		w.unproved = lasting{}
	}
	w.away = away
	w.unproved.note(now, partner == "")
	w.proved = w.proved || partner != ""
}

// LongUnproved reports whether the holder has had no proved partner for [PairingTime].
func (w Watch) LongUnproved(now time.Duration) bool {
	return w.unproved.is && now >= w.unproved.since+PairingTime
}

// Stalled says since when the database takes no writes although its addresses are up.
func (w Watch) Stalled() (since time.Duration, is bool) { return w.stalled.since, w.stalled.is }

// Down says why the database takes no writes; it is zero if the holder reports that it does.
func (w Watch) Down(now time.Duration, c Case) problem.Problem {
	why := c.down()
	if why.Code == problem.DatabaseSettling && c.opening() {
		return c.ofGroup(w.opening.shown(now, cause{c.unopened(), openingTime}))
	}
	shown := w.stalled.shown(now, why)
	if why.Code == problem.WritesHang && shown.Code == problem.DatabaseSettling && c.untried() {
		shown.Code = problem.DatabaseUnreported // the server may well take writes
	}
	return c.ofGroup(shown)
}

// Successor names the partner that is proved to have every acknowledged write. Why is zero only if
// that one can take over.
func (w Watch) Successor(now time.Duration, c Case) (node string, why problem.Problem) {
	node, cause := c.successor()
	if w.proved && cause.Code == problem.ServerDown && c.Side(cause.Node).Reports { // no move or start explains it
		cause.patience = 0
	}
	return node, c.ofGroup(w.unproved.shown(now, cause))
}

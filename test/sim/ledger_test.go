package sim

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// Ledger is one linearizable record, as Raft or etcd give it, behind a network that delays, loses
// and repeats. A command that was sent may be agreed long after its sender gave up.
type Ledger struct {
	w      *World
	record arbiter.Record
	apply  func(arbiter.Record, arbiter.Command) (arbiter.Record, error)
	down   bool // no quorum: nothing arrives

	failed   bool // a fault has taken the quorum away
	outvoted bool // most voters are down
	seats    atomic.Pointer[[]arbiter.Seat]

	// delays lets a story keep a command, and deliver it later. Its sender gets no answer.
	delays func(c arbiter.Command, deliver func()) bool

	downAt    time.Duration           // when it lost the quorum last
	upAt      time.Duration           // the end of the last outage that broke the connections
	losses    atomic.Uint64           // how many did
	elsewhere atomic.Bool             // it names no voters, as with etcd or shared arbiters
	backAt    map[*Node]time.Duration // when a node has reconnected after it
}

func newLedger(w *World) *Ledger {
	l := &Ledger{w: w, apply: arbiter.Apply, record: arbiter.Record{Index: 1}, backAt: map[*Node]time.Duration{}}
	if w.plan.Apply != nil {
		l.apply = w.plan.Apply
	}
	return l
}

// know records whose power a node's device cuts: somebody looked when the cluster was built. Of two
// nodes that need not be, because each knows itself.
func (l *Ledger) know(n *Node) {
	if l.w.plan.Unseen && l.w.plan.Members == 2 {
		return
	}
	next, err := arbiter.Apply(l.record, arbiter.Identify{Node: "builder", Target: n.name, Device: ipmi, Identity: n.uuid(), Operator: "ann"})
	if err != nil {
		panic(err)
	}
	l.record = next
}

// answer is the ledger's to a command.
type answer struct {
	record arbiter.Record
	err    error
}

// copiesLast is how late the copy of a command may arrive.
const copiesLast = 25 * time.Second

// send carries a command of a process to the ledger and its answer back. Sent is the reading of the
// sender's clock. Back may never be called, and is called at most once.
func (l *Ledger) send(p *Process, c arbiter.Command, sent time.Duration, back func(answer)) {
	w, n := l.w, p.n
	w.audit.proposes(p, c)
	if l.away(n) || n.cutOut && (!w.chance(3) || n.cutForGood) || w.loses() {
		return // lost on the way there
	}
	if l.delays != nil && l.delays(c, func() { l.arrive(p, c, sent, nil) }) {
		return
	}
	l.carry(w.wire(), p, c, sent, back)
	if !w.prompt() && w.chance(w.plan.Copies) { // and a copy of it, much later
		l.carry(w.upTo(copiesLast), p, c, sent, nil)
	}
}

// carry has a command arrive after a while. An operator's move or detach may still take effect then.
func (l *Ledger) carry(long time.Duration, p *Process, c arbiter.Command, sent time.Duration, back func(answer)) {
	switch c.(type) {
	case arbiter.OutOfService:
		l.w.settles = max(l.w.settles, l.w.now+long+3*time.Second) // and an operator undoes it
	case arbiter.Move, arbiter.Detach:
		l.w.settles = max(l.w.settles, l.w.now+long)
	case arbiter.Renew: // a late one makes the node's report stale until its next beat
		if back == nil {
			l.w.copyEnds = max(l.w.copyEnds, l.w.now+long+proof.Fresh)
		}
	}
	l.w.after(long, func() {
		if back == nil {
			l.w.stir(0)
		}
		l.arrive(p, c, sent, back)
	})
}

func (l *Ledger) arrive(p *Process, c arbiter.Command, sent time.Duration, back func(answer)) {
	w := l.w
	if l.down {
		return
	}
	before := l.record
	if why := before.Proposable(c.Actor(), c); why != nil {
		if back != nil {
			back(answer{before, why})
		}
		return
	}
	after, err := l.apply(before, c)
	after.Index = before.Index + 1
	l.record = after
	w.log("ledger %d: %v%s", after.Index, c, because(err))
	w.audit.agreed(p, plainCommand(c), sent, w.plainly(before), w.plainly(after), err)
	for _, to := range w.nodes {
		l.push(to)
	}
	if back == nil || p.n.cutIn || w.loses() {
		return // lost on the way back
	}
	w.after(w.wire(), func() {
		w.audit.told(p, c, sent, after, err)
		back(answer{after, err})
	})
}

// read asks for the record as of now. Back may never be called.
func (l *Ledger) read(n *Node, back func(arbiter.Record)) {
	w := l.w
	if n.cutOut || l.away(n) {
		return
	}
	w.after(w.wire(), func() {
		if r := l.record; !l.down && !n.cutIn {
			w.after(w.wire(), func() { back(r) })
		}
	})
}

// push carries the record as of now to a node's replica; what is cut off gets a later one.
func (l *Ledger) push(to *Node) {
	r := l.record
	l.w.after(l.w.wire(), func() {
		if to.cutIn || l.away(to) || !to.running || to.ledger != l {
			return
		}
		if to.replica.Index < r.Index {
			to.replica = r
		}
		if p, r := to.process, to.replica; p != nil && p.pushed < r.Index {
			p.pushed = r.Index
			p.hand(func() {
				p.push(r)
				l.w.audit.learned(p, r)
			})
		}
	})
}

// setDown takes the quorum away, or gives it back.
func (l *Ledger) setDown(down bool) {
	l.failed, down = down, down || l.outvoted
	switch w := l.w; {
	case down && !l.down:
		l.downAt = w.now
	case !down && l.down && w.plan.Reconnect > 0 && w.now-l.downAt > 2*claim.RenewInterval(w.plan.TTL):
		l.reconnect()
	}
	l.down = down
	l.w.stir(retried)
	for _, n := range l.w.nodes {
		n.noteQuorum()
	}
}

// reconnect has each node come back after a time of its own, and half of them at once.
func (l *Ledger) reconnect() {
	w := l.w
	l.upAt = w.now
	l.losses.Add(1)
	w.stir(w.plan.latestReturn() + retried)
	for _, n := range w.nodes {
		delay := w.upTo(w.plan.latestReturn()) * time.Duration(w.rng.IntN(2))
		l.backAt[n] = w.now + delay
		w.log("%s reconnects to the ledger in %v", n.name, delay)
		w.after(delay, func() { l.push(n) })
	}
}

// away reports whether a node has yet to reconnect.
func (l *Ledger) away(n *Node) bool { return l.w.now < l.backAt[n] }

func because(err error) string {
	if err == nil {
		return ""
	}
	return "; refused, " + err.Error()
}

// wire is how long a message takes: mostly little, sometimes much.
func (w *World) wire() time.Duration {
	switch x := w.rng.Float64(); {
	case w.prompt() || x < 0.90:
		return w.between(100*time.Microsecond, 5*time.Millisecond)
	case x < 0.985:
		return w.upTo(300 * time.Millisecond)
	}
	long := w.upTo(8 * time.Second)
	w.stir(long)
	return long
}

// prompt reports whether messages are neither slow nor lost by chance.
func (w *World) prompt() bool { return w.calm || w.plan.Prompt }

// loses reports whether a message is lost by chance.
func (w *World) loses() bool {
	lost := !w.prompt() && w.chance(1)
	if lost {
		w.stir(retried)
	}
	return lost
}

// retried is how long a daemon may take to send again what got no answer.
const retried = 2 * time.Second

// stir notes that news may be held up for a while.
func (w *World) stir(long time.Duration) { w.stirred = max(w.stirred, w.now+long) }

// line is a process's way to the ledger.
type line struct{ p *Process }

var errNoAnswer = errors.New("no answer")

func (l *line) Propose(ctx context.Context, c arbiter.Command) (arbiter.Record, error) {
	var a answer
	sent, p := l.p.clock(), l.p
	if r, registers := c.(arbiter.Register); registers && p.old {
		r.Knows = arbiter.OldestVersion
		c = r
	}
	err := p.wait(ctx, "proposes", c.String(), func(done func()) {
		p.n.ledger.send(p, c, sent, func(back answer) {
			a = back
			done()
		})
	})
	if err != nil {
		return arbiter.Record{}, errors.Join(errNoAnswer, err)
	}
	return a.record, a.err
}

func (l *line) Read(ctx context.Context) (arbiter.Record, error) {
	var r arbiter.Record
	p := l.p
	err := p.wait(ctx, "reads", "", func(done func()) {
		p.n.ledger.read(p.n, func(back arbiter.Record) {
			r = back
			p.readAt, p.readIndex = p.n.w.now, back.Index
			p.holdUp()
			done()
		})
	})
	return r, err
}

// holdUp freezes a process that has just read the ledger to shoot, if the plan says so.
func (p *Process) holdUp() {
	w := p.n.w
	shoots := slices.ContainsFunc(w.ledger.record.Fences, func(f arbiter.Fence) bool { return f.State == arbiter.FenceOpen && f.By == p.boot })
	if shoots && !w.calm && w.plan.HeldUpShots > 0 && w.chance(w.plan.HeldUpShots) {
		w.freeze(p.n, w.between(time.Second, 10*time.Second))
		p.piles = true
	}
}

// Watch ends with ctx. What is pushed after that, nobody receives.
func (l *line) Watch(ctx context.Context) <-chan arbiter.Record {
	out := make(chan arbiter.Record)
	go func() {
		defer close(out)
		for {
			select {
			case r := <-l.p.pushes:
				select {
				case out <- r:
				case <-ctx.Done():
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return out
}

func (l *line) Status() daemon.LedgerStatus {
	w := l.p.n.w
	s := daemon.LedgerStatus{Leader: "arb", Quorum: true, Seats: w.seats(l.p.n)}
	if !w.ledger.elsewhere.Load() {
		s.Voters = w.voters()
	}
	if !l.p.n.quorum.Load() {
		noLeader := problem.Problem{Code: problem.NoQuorum, What: "no leader is known"}
		s = daemon.LedgerStatus{Problems: []problem.Problem{noLeader}, Voters: w.voters()}
	}
	if w.plan.Voting {
		s.Seats = *w.ledger.seats.Load()
	}
	return s
}

func (l *line) Abilities() daemon.Abilities { return daemon.Abilities{} }

func (l *line) Reconnection() (longest time.Duration, losses uint64) {
	w := l.p.n.w
	return w.plan.Reconnect, w.ledger.losses.Load()
}

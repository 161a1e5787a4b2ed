package raftnode

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// rounds is how a leader serves many guests: what waits goes into one entry, and is answered before
// the next one is begun. A request that waits has no goroutine and no timer, so Raft never queues
// behind thousands of them.
type rounds struct {
	node   *Node
	triage triage        // of the goroutine that runs
	urgent chan struct{} // something else than a beat waits
	behind atomic.Bool   // the last round was slow

	mu      sync.Mutex
	running bool
	waiting []*ticket
}

// ticket is a guest's request.
type ticket struct {
	item        item
	command     arbiter.Command // nil for a read
	guest       string
	came, until time.Time
	answer      func(wire.Agreed, error) // is called once

	standing // and class are the triage's
	class    int
}

func (t *ticket) from() caller { return caller{space: t.item.Space, node: t.guest} }

func (t *ticket) beat() bool {
	_, is := t.command.(arbiter.Beat)
	return is
}

func (r *rounds) add(t *ticket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting = append(r.waiting, t)
	if !t.beat() && r.node.crowd.strain(t.came) == wire.Calm {
		signal(r.urgent)
	}
	if !r.running {
		r.running = true
		r.node.wg.Go(r.run)
	}
}

// ask is add for a caller that waits.
func (r *rounds) ask(ctx context.Context, t *ticket) (wire.Agreed, error) {
	answered := make(chan outcome, 1)
	t.answer = func(a wire.Agreed, err error) { answered <- outcome{a, err} }
	t.until, _ = ctx.Deadline()
	r.add(t)
	select {
	case out := <-answered:
		return out.Agreed, out.err
	case <-ctx.Done():
		return wire.Agreed{}, context.Cause(ctx)
	}
}

// run serves until nothing waits.
func (r *rounds) run() {
	n := r.node
	var rest []*ticket
	for begun := time.Now(); ; {
		wire.Pause(n.life, r.urgent, batchWindow+n.crowd.window()-time.Since(begun))
		waiting := r.collect(rest)
		if len(waiting) == 0 {
			return
		}
		begun, rest = time.Now(), nil
		if _, _, err := n.leading(n.life); err != nil {
			clear(r.triage.excused) // guests ask a new leader at once
			clear(r.triage.releasing)
			each(n.wg.Go, len(waiting), func(i int) { waiting[i].answer(wire.Agreed{}, err) })
			continue
		}
		rest = r.serve(begun, waiting)
	}
}

// collect adds the new requests to those that are left.
func (r *rounds) collect(rest []*ticket) []*ticket {
	r.mu.Lock()
	defer r.mu.Unlock()
	rest, r.waiting = append(rest, r.waiting...), nil
	r.running = len(rest) > 0
	return rest
}

// serve is one round. It returns the requests that wait for the next.
func (r *rounds) serve(begun time.Time, waiting []*ticket) []*ticket {
	crowd := &r.node.crowd
	round, rest := r.triage.choose(begun, waiting)
	if len(round) > 0 {
		out := r.agree(round)
		now := time.Now()
		for _, t := range round {
			crowd.noteBeat(now, now.Sub(t.came))
		}
		each(r.node.wg.Go, len(round), func(i int) { round[i].answer(out[i].Agreed, out[i].err) })
		now = time.Now()
		for i, t := range round {
			r.triage.answered(now, t, out[i].err)
		}
		r.triage.finished(len(round), now.Sub(begun))
		r.behind.Store(r.triage.took > busyBeat)
	}
	stay, away, pause := r.triage.turnAway(time.Now(), rest)
	if len(away) > 0 {
		r.node.wg.Go(func() { r.refuse(away, pause) })
	}
	return stay
}

// refuse answers requests that were turned away, in the time that the rounds leave.
func (r *rounds) refuse(away []*ticket, pause time.Duration) {
	for _, t := range away {
		runtime.Gosched()
		t.answer(wire.Agreed{}, &wire.Error{Code: wire.Later, Text: "the arbiters are overloaded, and renew the oldest leases first", Pause: pauseOf(t, pause)})
	}
}

// agree has an outcome for each request. The entry of the commands is the barrier of the reads:
// it was proposed after they came.
func (r *rounds) agree(round []*ticket) []outcome {
	n, last := r.node, slices.MaxFunc(round, func(a, b *ticket) int { return a.until.Compare(b.until) })
	ctx, cancel := context.WithDeadline(n.life, last.until)
	defer cancel()
	items := make([]item, 0, len(round))
	for _, t := range round {
		if t.command != nil {
			items = append(items, t.item)
		}
	}
	var applied []outcome
	var err error
	if len(items) > 0 {
		if applied, err = n.agree(ctx, items); err == nil {
			err = applied[0].err
		}
	} else {
		_, err = n.read(ctx, own)
	}
	out := make([]outcome, len(round))
	for i, t := range round {
		switch {
		case err != nil:
			out[i].err = err
		case t.command == nil:
			out[i].Record = n.fsm.in(t.item.Space)
		default:
			out[i], applied = applied[0], applied[1:]
		}
	}
	return out
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

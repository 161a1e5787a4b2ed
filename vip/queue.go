package vip

import (
	"context"
	"math"
	"net/netip"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/host/sockdiag"
	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/vip/internal/conns"
	"github.com/solevip/solevip/vip/internal/guard"
	"github.com/solevip/solevip/vip/internal/synqueue"
)

// Places returns how many TCP connections a server can have in all. It may block until ctx ends.
type Places = func(ctx context.Context) (int, error)

const (
	// countEvery is how often a release counts the server's connections while attempts wait.
	countEvery = 5 * time.Millisecond
	// placesLast is how long an answer of [Places] counts.
	placesLast = 250 * time.Millisecond
	// placesTime is how long a release waits for the first answer. A busy server is the easiest to overrun.
	placesTime = 3 * time.Second
)

func askPlaces(ctx context.Context, places Places, within time.Duration) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return places(ctx)
}

// queue keeps the SYNs that the guard stops on their way to a group's server, and delivers them later.
// A client therefore connects when its turn has come, whatever its own timer says.
type queue struct {
	k     *Kernel
	group *group
	port  uint16
	stop  context.CancelFunc

	mu       sync.Mutex // is taken after Kernel.mu
	attempts synqueue.Queue
	places   Places // set by the release
}

// startQueue makes the guard stop the SYNs from other machines. A queue that exists holds them again.
// The caller has the Kernel's lock.
func (p ServerPort) startQueue(g *group, vips []netip.Addr) (*queue, error) {
	ports := p.k.ports
	if q := ports.queues[g]; q != nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.attempts.Hold()
		return q, ports.rules.Queues().Start(vips, p.port) // an installation may have removed the rules
	}
	if ports.syns[p.port] == nil {
		syns, err := conns.DialSYNs(guard.QueueGroup(p.port))
		if err != nil {
			return nil, err
		}
		ports.syns[p.port] = syns
	}
	syns := ports.syns[p.port].Stopped()
	receiveAll(syns, func(screen.Request) {}) // those of an earlier move
	sockets, err := sockdiag.Dial()
	if err != nil {
		return nil, err
	}
	if err := ports.rules.Queues().Start(vips, p.port); err != nil {
		sockets.Close()
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	q := &queue{k: p.k, group: g, port: p.port, stop: stop}
	ports.queues[g] = q
	ports.running.Go(func() {
		defer sockets.Close()
		q.run(ctx, syns, sockets)
	})
	return q, nil
}

func receiveAll(syns <-chan screen.Request, each func(screen.Request)) {
	for {
		select {
		case syn := <-syns:
			each(syn)
		default:
			return
		}
	}
}

// release begins to deliver the SYNs. The expected attempts have waited elsewhere, and go first.
func (q *queue) release(places Places, expected []Connection) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, c := range expected {
		q.attempts.Expect(idOf(c))
	}
	q.places = places
	q.attempts.Release(q.k.clock())
}

func idOf(c Connection) synqueue.ID { return synqueue.ID{From: c.Remote, To: c.Local, Sequence: c.SYN} }

func (q *queue) has(c Connection) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.attempts.Has(idOf(c))
}

func (q *queue) add(syn screen.Request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.attempts.Add(q.k.clock(), syn)
}

// state returns the server's places if attempts wait for one, and whether the release is over.
func (q *queue) state() (due Places, over bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.attempts.IsDue() {
		due = q.places
	}
	return due, q.attempts.IsOver(q.k.clock())
}

func (q *queue) run(ctx context.Context, syns <-chan screen.Request, sockets *sockdiag.Conn) {
	tick := time.NewTicker(countEvery)
	defer tick.Stop()
	places, asked, within := math.MaxInt, time.Time{}, placesTime
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		receiveAll(syns, q.add)
		due, _ := q.state()
		if due != nil && time.Since(asked) > placesLast {
			if n, err := askPlaces(ctx, due, within); err == nil {
				places = n
			} else if asked.IsZero() && ctx.Err() == nil {
				q.k.ports.log.Warn("can't read the server's connection limit; all waiting clients log in at once",
					"group", q.group.name, "error", err)
			}
			asked, within = time.Now(), placesLast
		}
		if due != nil {
			q.deliver(places - conns.CountOpen(sockets, q.port))
		}
		// This follows the delivery, because a busy server has new attempts in every round.
		if _, over := q.state(); over && q.finish(ctx, syns) {
			return
		}
	}
}

// deliver keeps the lock, so that no SYN reaches the server after a new suspension has begun.
func (q *queue) deliver(free int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, syn := range q.attempts.Take(q.k.clock(), free) {
		_ = q.k.ports.tickler.Deliver(syn) // the client's repetition then ends the queue
	}
}

// finish removes the queue, unless a new suspension has begun meanwhile.
func (q *queue) finish(ctx context.Context, syns <-chan screen.Request) bool {
	for !q.k.mu.TryLock() { // a Kernel that closes has the lock while it waits for this goroutine
		if time.Sleep(time.Millisecond); ctx.Err() != nil {
			return true
		}
	}
	defer q.k.mu.Unlock()
	if _, over := q.state(); !over || ctx.Err() != nil {
		return false
	}
	q.k.ports.endQueue(q.group)
	receiveAll(syns, q.add)
	q.deliver(math.MaxInt)
	return true
}

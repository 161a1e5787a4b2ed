package remote

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/feed"
	"github.com/solevip/solevip/arbiter/wire"
)

// Ledger is one node's way to its cluster's ledger at the arbiters.
type Ledger struct {
	o     Options
	feed  *feed.Feed
	posts []*post
	// underway counts commands. An arbiter takes only so many at once, and must have room for a beat.
	underway chan struct{}
	lifetime context.Context // the ledger's own, no caller's
	stop     context.CancelFunc
	wg       sync.WaitGroup

	mu      sync.Mutex
	conns   wire.Conns
	closed  bool
	doubt   bool // a proposal went unanswered, and nothing was agreed since
	memory  memory
	other   error // the arbiters have a different ledger than before
	refused error // why they don't serve this cluster yet
	pace    pace
	hears   bool   // some arbiter
	losses  uint64 // how often that ended

	// The arbiter to ask; nil when none is known that leads or knows who does. reign ends at the
	// next change.
	to     *post
	reign  context.Context
	depose context.CancelFunc
}

// Open begins to connect to the arbiters, and returns before it has: Status says how far it is.
func Open(o Options) (*Ledger, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	m, err := openMemory(o.Dir)
	if err != nil {
		return nil, err
	}
	l := &Ledger{o: o, feed: feed.New(), memory: m, underway: make(chan struct{}, wire.MaxPending/2), pace: pace{granted: time.Now()}}
	l.lifetime, l.stop = context.WithCancel(context.Background())
	l.reign, l.depose = context.WithCancel(context.Background())
	for _, a := range o.Arbiters {
		p := &post{address: a, wake: make(chan struct{}, 1)}
		p.link = wire.NewLink(wire.LinkOptions{
			Peer: "arbiter " + a, Go: l.spawn, Quiet: p.patience,
			Dial: func(ctx context.Context) (net.Conn, error) { return l.dial(ctx, p) },
		})
		l.posts = append(l.posts, p)
	}
	for _, p := range l.posts {
		l.wg.Go(func() { l.attend(l.lifetime, p) })
		l.wg.Go(func() { l.watchRenewal(l.lifetime, p) })
	}
	l.wg.Go(func() { l.openFeed(l.lifetime) })
	l.wg.Go(func() { l.noticeSilentArbiters(l.lifetime) })
	l.wg.Go(func() { l.hurry(l.lifetime) })
	return l, nil
}

// Close ends every connection. Nothing that was agreed is undone by it.
func (l *Ledger) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.stop()
	l.conns.Close()
	l.wg.Wait()
	l.feed.Close()
	return nil
}

// spawn runs a goroutine that Close waits for; false says that the ledger is closing.
func (l *Ledger) spawn(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.wg.Go(f)
	return true
}

// known is the ledger that this node has been part of.
func (l *Ledger) known() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.memory.ledger
}

// sameLedger refuses a ledger that is not the one this node has been part of.
func (l *Ledger) sameLedger(id string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.memory.is(id)
	l.other = nil
	if errors.Is(err, ErrOtherLedger) {
		l.other = err
	}
	return err
}

// noticeSilentArbiters chooses the arbiter to ask again whenever one may have fallen silent, until
// ctx ends.
func (l *Ledger) noticeSilentArbiters(ctx context.Context) {
	for ctx.Err() == nil {
		l.choose()
		next := firstHeartbeat / 5
		to, reign := l.route()
		if to != nil {
			if v := to.view(); v.beacon.Leads {
				next = max(v.litFor, v.heartbeat/5)
			} else { // the leader may be heard again at any time
				next = to.heartbeatOrDefault() / 5
			}
		}
		wire.Pause(ctx, reign.Done(), next)
	}
}

// choose picks the arbiter to ask: the leader, else one that knows the leader. Of several that say
// that they lead, the one of the highest term does.
func (l *Ledger) choose() {
	l.mu.Lock()
	defer l.mu.Unlock()
	var best *post
	var seen wire.Beacon
	heard := l.hears
	l.hears = false
	for _, p := range l.posts {
		v := p.view()
		b := v.beacon
		l.hears = l.hears || v.lit
		switch {
		case !v.lit || !b.Leads && b.Leader == "":
		case best == nil, b.Leads && !seen.Leads, b.Leads == seen.Leads && b.Term > seen.Term:
			best, seen = p, b
		}
	}
	if heard && !l.hears {
		l.losses++
	}
	l.pace.reroute(l.to != best, seen.Term)
	if l.to == best {
		return
	}
	l.to = best
	l.depose()
	l.reign, l.depose = context.WithCancel(context.Background())
}

// route is the arbiter to ask, and a context that ends when it is another.
func (l *Ledger) route() (*post, context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.to, l.reign
}

// Watch returns a channel that always holds the newest record that the reader hasn't fetched, and
// nothing older than it has. It is closed when ctx is done or the ledger is closed. The first record
// comes with the first that was read through a commit.
func (l *Ledger) Watch(ctx context.Context) <-chan arbiter.Record {
	w, end := l.feed.Watch()
	context.AfterFunc(ctx, end)
	return w
}

// openFeed reads the ledger through a commit once; from then on this node's record is newer than
// whatever it showed before it was restarted.
func (l *Ledger) openFeed(ctx context.Context) {
	for ctx.Err() == nil {
		limit, cancel := context.WithTimeout(ctx, l.o.TTL)
		_, err := l.Read(limit)
		cancel()
		pause, refused := firstHeartbeat/4, error(nil)
		if why, _ := errors.AsType[*wire.Error](err); wire.Refused(err) {
			pause, refused = longestPause, why
		}
		l.mu.Lock()
		l.refused = refused
		l.mu.Unlock()
		if err == nil {
			return
		}
		wire.Pause(ctx, nil, pause)
	}
}

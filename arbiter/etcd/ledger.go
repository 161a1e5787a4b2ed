package etcd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/feed"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// Ledger is one node's access to its cluster's ledger.
type Ledger struct {
	opt      Options
	prefix   string
	timing   timing
	log      *slog.Logger
	ends     *endpoints
	feed     *feed.Feed
	lifetime context.Context // the ledger's own, no caller's; its goroutines end with it
	stop     context.CancelFunc
	wg       sync.WaitGroup

	session string // tells this life's operations from any other's
	ops     atomic.Uint64
	stir    chan struct{} // something is to be kept
	moved   chan struct{} // a read showed something new
	turns   turns
	batcher *batcher

	compacted int64        // the revision that etcd was compacted to; only inspect uses it
	requests  requestLimit // the same
	roster    roster       // the same
	seating   seating      // the same

	closing  sync.Once
	closeErr error

	mu sync.Mutex
	// exact is the newest view that linearizable answers gave, each complete.
	exact *view
	// newest may be ahead of it by what was watched.
	newest *view
	// wentBack says what etcd forgot, since when; while it does, nothing moves.
	wentBack string
	since    time.Time
	// connected is when etcd first answered, after the start or a whole lease without an answer. It is
	// zero once all members have answered.
	connected time.Time
	// met is when a ledger that this node had no memory of was first seen.
	met      time.Time
	answered time.Time // when the last request that was answered was sent
	doubt    bool      // a proposal went unanswered, and nothing was since
	trouble  error     // the last error of a read, until one succeeds
	refusal  error     // why etcd refused a write, until one is carried out
	kept     *view     // what the memory on disk is of; only keep writes it
	survey   survey
	// uncreated is why there is no ledger in this etcd, if that is an [ErrOpen].
	uncreated error
	open      problem.Problem // anybody may write to this etcd
	unused    problem.Problem // etcd refuses the files' changed credentials
}

// Open begins to keep the ledger. It doesn't wait for etcd to have a quorum: Status says how it
// stands. It fails when the options, the node's memory, or etcd's word say that waiting won't help.
// The context bounds only the opening.
func Open(ctx context.Context, opt Options) (*Ledger, error) {
	if err := opt.check(); err != nil {
		return nil, err
	}
	past, err := recall(&opt)
	if err != nil {
		return nil, err
	}
	t := timingFor(opt.TTL)
	ends, err := newEndpoints(&opt, t)
	if err != nil {
		return nil, err
	}
	lifetime, stop := context.WithCancel(context.Background())
	l := &Ledger{
		opt: opt, prefix: opt.keyPrefix(), timing: t, log: opt.Log, ends: ends, feed: feed.New(), lifetime: lifetime, stop: stop,
		session: rand.Text()[:10], stir: make(chan struct{}, 1), moved: make(chan struct{}, 1), turns: newTurns(), newest: past, kept: past,
	}
	l.batcher = newBatcher(l.proposeBatch, l.batchDelay, t.attempt)
	l.saveCredentials()
	tried := make(chan struct{})
	l.wg.Go(func() { l.followCredentials(lifetime, tried) })
	err = l.fetchFirst(ctx, tried)
	var unreadable *unreadableError
	// A process that replaces another one goes on despite a refusal: a holder may need its promises.
	if permanent(err) && !ends.inherits || errors.Is(err, ErrOpen) || errors.As(err, &unreadable) {
		stop()
		ends.close()
		l.wg.Wait()
		return nil, err
	}
	if err != nil && !errors.Is(err, ErrWentBack) {
		l.log.Warn("etcd is not responding yet; retrying", "err", err)
	}
	l.wg.Go(func() { l.follow(lifetime) })
	l.wg.Go(func() { l.probe(lifetime) })
	l.wg.Go(func() { l.oversee(lifetime) })
	l.wg.Go(func() { l.remember(lifetime) })
	l.wg.Go(func() { l.watchOpen(lifetime) })
	return l, nil
}

// fetchFirst reads the ledger, and again after a refusal once the files' credentials were tried.
func (l *Ledger) fetchFirst(ctx context.Context, tried <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, 4*l.timing.attempt)
	defer cancel()
	_, err := l.fetch(ctx)
	if permanent(err) {
		select {
		case <-tried:
			_, err = l.fetch(ctx)
		case <-ctx.Done():
		}
	}
	return err
}

// Watch returns a channel that always holds the newest record that the reader hasn't fetched, and
// nothing older than it has. It is closed when ctx is done or the ledger is closed.
func (l *Ledger) Watch(ctx context.Context) <-chan arbiter.Record {
	w, end := l.feed.Watch()
	context.AfterFunc(ctx, end)
	return w
}

// Close ends every request under way. It says nothing to etcd: whatever this node holds there, it
// goes on holding.
func (l *Ledger) Close() error {
	l.closing.Do(func() {
		l.stop()
		l.ends.close()
		l.wg.Wait()
		l.feed.Close()
		l.closeErr = l.keep()
	})
	return l.closeErr
}

// known is the newest view there is: what a later answer must not contradict.
func (l *Ledger) known() *view {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newest
}

// settle takes a complete view that a linearizable answer gave to a request sent when before was
// known.
func (l *Ledger) settle(before, now *view, sent time.Time) error {
	why := before.contradicts(now)
	l.mu.Lock()
	defer l.mu.Unlock()
	if sent.Sub(l.answered) > l.opt.TTL {
		l.connected = time.Now()
	}
	if sent.After(l.answered) {
		l.answered = sent
	}
	if why != "" {
		l.distrust(why)
		return fmt.Errorf("%w: %s: %w", ErrWentBack, why, arbiter.ErrNotProposed)
	}
	if l.wentBack != "" && before != l.newest {
		return fmt.Errorf("%w: %s: %w", ErrWentBack, l.wentBack, arbiter.ErrNotProposed)
	}
	if l.wentBack != "" {
		l.log.Warn("solevip's cluster state in etcd is usable again, and the earlier problem is over", "ledger", now.meta.ID, "was", l.wentBack)
		l.wentBack, l.exact = "", nil
	}
	l.doubt, l.trouble = false, nil
	if before == nil && l.newest == nil && now.formed() && now.record.Origin.ID == "" { // an import names who may hold something
		l.met = time.Now()
		l.log.Info("first connection to this etcd cluster state; this node takes no VIP until any older lease has expired", "ledger", now.meta.ID, "wait", l.timing.wait)
	}
	if now.formed() {
		l.uncreated = nil
	}
	if now.formed() && now.index() > l.exact.index() {
		l.exact = now
	}
	l.advance(now)
	return nil
}

// advance shows a view if it is newer than any before. The lock is held.
func (l *Ledger) advance(now *view) {
	if !now.formed() || l.newest != nil && l.newest.formed() && now.index() < l.newest.index() {
		return
	}
	was := l.newest
	l.newest = now
	l.feed.Confirmed(now.record)
	if was == nil || was.meta.ID != now.meta.ID || was.changed() != now.changed() {
		nudge(l.moved)
	}
	if l.worthKeeping(now) {
		nudge(l.stir)
	}
}

// distrust stops everything until an operator confirms the ledger. The lock is held.
func (l *Ledger) distrust(why string) {
	if l.wentBack == "" {
		l.since = time.Now()
		l.log.Error("solevip's cluster state in etcd was rolled back or replaced; this node waits until an operator runs solevip ledger confirm", "why", why)
	}
	l.wentBack = why
}

func nudge(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// remember keeps the node's memory as the ledger changes.
func (l *Ledger) remember(ctx context.Context) {
	for failed := false; ; {
		select {
		case <-l.stir:
		case <-ctx.Done():
			return
		}
		l.mu.Lock()
		early := l.early()
		l.mu.Unlock()
		sleep.For(ctx, early)
		err := l.keep()
		if err != nil && !failed { // each beat tries again
			l.log.Error("cannot save the ledger's position: after a restart this node would not notice a rollback of etcd", "err", err)
		}
		failed = err != nil
	}
}

// worthKeeping says that the memory on disk would miss more than beats. The lock is held.
func (l *Ledger) worthKeeping(v *view) bool {
	if l.kept == nil || l.kept.meta.ID != v.meta.ID || len(l.kept.record.Nodes) != len(v.record.Nodes) {
		return true
	}
	if l.kept.record.Origin != v.record.Origin || l.kept.record.Seal != v.record.Seal {
		return true
	}
	for name, g := range v.record.Groups {
		if l.kept.record.Groups[name] != g {
			return true
		}
	}
	for name, n := range v.record.Nodes {
		if was := l.kept.record.Nodes[name]; was.Boot != n.Boot || was.Fenced != n.Fenced {
			return true
		}
	}
	return false
}

// early is how long this node must still wait before it takes anything, as one that has met the
// ledger only now. Until then it keeps no memory: restarted, it must wait again. The lock is held.
func (l *Ledger) early() time.Duration {
	if l.met.IsZero() {
		return 0
	}
	return max(0, l.timing.wait-time.Since(l.met))
}

func (l *Ledger) keep() error {
	l.mu.Lock()
	v := l.newest
	skip := v == nil || v == l.kept || l.early() > 0
	l.mu.Unlock()
	if skip {
		return nil
	}
	if err := memoryOf(v, &l.opt).keep(l.opt.Dir); err != nil {
		return err
	}
	l.mu.Lock()
	l.kept = v
	l.mu.Unlock()
	return nil
}

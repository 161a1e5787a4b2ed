package fleet

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/arbiter/wire"
)

const (
	attachAtOnce = 4
	refusedFor   = 45 * time.Second // longer than arbiters take to calm down
	attachWithin = time.Minute      // for one node
)

// Fleet is three arbiters, and the clusters of two nodes that they serve.
type Fleet struct {
	arbiters arbiters
	ttl      time.Duration
	tally    tally
	gogc     int // of this process, before Start

	numbered, attached atomic.Int64 // clusters

	lifetime context.Context
	stop     context.CancelFunc
	nodes    sync.WaitGroup
}

// Start runs the arbiters, with their files in dir. The ttl is that of the clusters.
func Start(binary, dir string, ttl time.Duration) (*Fleet, error) {
	f := &Fleet{arbiters: arbiters{dir: dir}, ttl: ttl}
	f.gogc = debug.SetGCPercent(400) // the nodes share the processors with the arbiters
	f.lifetime, f.stop = context.WithCancel(context.Background())
	if err := f.arbiters.start(binary); err != nil {
		f.Close()
		return nil, fmt.Errorf("start the arbiters: %w", err)
	}
	return f, nil
}

// Close ends all nodes and arbiters.
func (f *Fleet) Close() {
	f.stop()
	f.arbiters.stop()
	f.nodes.Wait()
	debug.SetGCPercent(f.gogc)
	_ = os.RemoveAll(f.arbiters.memory) // what is left there ends with the machine
}

// Grow attaches clusters until there are so many, or returns why the arbiters refuse more. The burst
// of handshakes alone can make them refuse for a while, so it asks again as long as that gains something.
func (f *Fleet) Grow(ctx context.Context, clusters int) (refusal string, err error) {
	for gained := time.Now(); ; wire.Pause(ctx, nil, 3*time.Second) {
		before := f.attached.Load()
		refusal, err = f.growUntilRefused(ctx, clusters)
		if f.attached.Load() > before+before/20 {
			gained = time.Now()
		}
		if refusal == "" || time.Since(gained) > refusedFor {
			return refusal, err
		}
	}
}

func (f *Fleet) growUntilRefused(ctx context.Context, clusters int) (refusal string, err error) {
	var missing atomic.Int64
	missing.Store(int64(clusters) - f.attached.Load())
	going, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var wg sync.WaitGroup
	for range attachAtOnce {
		wg.Go(func() {
			for going.Err() == nil && missing.Add(-1) >= 0 {
				if err := f.attach(ctx, int(f.numbered.Add(1))); err != nil {
					stop(err)
				}
			}
		})
	}
	wg.Wait()
	switch err := context.Cause(going); {
	case err == nil:
		return "", nil
	case wire.Refused(err):
		return err.Error(), nil
	default:
		return "", fmt.Errorf("attach a cluster: %w; arb1 logged:\n%s", err, f.arbiters.lastWords())
	}
}

func (f *Fleet) attach(ctx context.Context, number int) error {
	for _, name := range []string{"db1", "db2"} {
		n, err := f.open(number, name)
		if err != nil {
			return err
		}
		limit, cancel := context.WithTimeout(ctx, attachWithin)
		err = n.join(limit)
		cancel()
		if err != nil {
			n.Close()
			return err
		}
		f.nodes.Go(func() {
			defer n.Close()
			own, cancel := context.WithCancel(f.lifetime) // so that thousands don't wait on one channel
			defer cancel()
			n.renew(own, &f.tally)
		})
	}
	f.attached.Add(1)
	return nil
}

// Figures are what was measured in a span of time.
type Figures struct {
	Clusters       int
	Wanted, Agreed float64       // beats a second
	Median, P99    time.Duration // of an agreed beat
	Expired        int64         // leases, since the measurement before
	Down           int64         // clusters without a lease at the end
	Leader, All    float64       // cores used by the busiest arbiter, and by the three
	Memory         int64         // bytes, of the largest
}

// Measure watches the fleet for a while.
func (f *Fleet) Measure(ctx context.Context, span time.Duration) Figures {
	f.tally.drain()
	before, _ := f.arbiters.usage()
	begun := time.Now()
	wire.Pause(ctx, nil, span)
	renewals, seconds := f.tally.drain(), time.Since(begun).Seconds()
	after, memory := f.arbiters.usage()

	out := Figures{Clusters: int(f.attached.Load()), Agreed: float64(len(renewals)) / seconds, Expired: f.tally.expired.Swap(0), Down: f.tally.down.Load(), Memory: memory}
	out.Wanted = 2 * float64(out.Clusters) / claim.RenewInterval(f.ttl).Seconds()
	if slices.Sort(renewals); len(renewals) > 0 {
		out.Median, out.P99 = renewals[len(renewals)/2], renewals[len(renewals)*99/100]
	}
	for i := range after {
		cores := (after[i] - before[i]).Seconds() / seconds
		out.Leader, out.All = max(out.Leader, cores), out.All+cores
	}
	return out
}

// Starved is Measure while the arbiters run for only a percentage of the time.
func (f *Fleet) Starved(ctx context.Context, span time.Duration, percent int) Figures {
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	if percent < 100 {
		wg.Go(func() { f.arbiters.starve(ctx, percent) })
	}
	return f.Measure(ctx, span)
}

// tally collects what the nodes see.
type tally struct {
	expired, down atomic.Int64
	mu            sync.Mutex
	renewals      []time.Duration
}

func (t *tally) add(took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.renewals = append(t.renewals, took)
}

func (t *tally) drain() (renewals []time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	renewals, t.renewals = t.renewals, nil
	return renewals
}

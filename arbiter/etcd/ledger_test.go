package etcd

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/tier"
)

// clusters numbers the ledgers of the tests, so that each test has its own on shared servers.
var clusters atomic.Uint64

const (
	// longTTL leaves servers on a busy machine the time to answer, and to elect a leader.
	longTTL = 4 * time.Second
	// slowTTL gives each attempt the longest time, for requests that must outlast a stall.
	slowTTL = 12 * time.Second
	// patience is for what must come about, on a machine that may be busy with everything else.
	patience = time.Minute
)

func testOptions(t *testing.T, e *members, ttl time.Duration, cluster, node string) Options {
	o := Options{Self: node, Cluster: cluster, Endpoints: e.endpoints(), Dir: t.TempDir(), TTL: ttl, Log: slog.New(slog.DiscardHandler)}
	o.Insecure = true
	if testing.Verbose() {
		o.Log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelInfo})).With("node", node)
	}
	return o
}

// opened opens a ledger until the test ends, as one that the node has met before.
func opened(t *testing.T, o Options) *Ledger {
	t.Helper()
	l, err := Open(t.Context(), o)
	if err != nil {
		t.Fatalf("open as %s: %v", o.Self, err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Errorf("close %s: %v", o.Self, err)
		}
	})
	l.mu.Lock()
	l.met = time.Time{}
	l.mu.Unlock()
	return l
}

// refusal is what a ledger that can't be opened says: at once, or where etcd is busy, a little later in its status.
func (e *members) refusal(o Options, want string) string {
	e.t.Helper()
	l, err := Open(e.t.Context(), o)
	if err != nil {
		if !strings.Contains(err.Error(), want) {
			e.t.Errorf("%v: want it to say %q", err, want)
		}
		return err.Error()
	}
	defer l.Close()
	e.until("told: "+want, func(context.Context) bool { return strings.Contains(l.Status().Problem, want) })
	return l.Status().Problem
}

// newCluster opens a new ledger as each of the nodes.
func newCluster(t *testing.T, e *members, ttl time.Duration, nodes ...string) map[string]*Ledger {
	t.Helper()
	cluster := fmt.Sprintf("orders-%d", clusters.Add(1))
	out := map[string]*Ledger{}
	for _, n := range nodes {
		out[n] = opened(t, testOptions(t, e, ttl, cluster, n))
	}
	return out
}

func asBackends(ls map[string]*Ledger) map[string]arbitertest.Ledger {
	out := map[string]arbitertest.Ledger{}
	for n, l := range ls {
		out[n] = l
	}
	return out
}

// try proposes with a limit.
func try(l *Ledger, c arbiter.Command, limit time.Duration) (arbiter.Record, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return l.Propose(ctx, c)
}

// must proposes, and fails the test unless it is carried out.
func must(t *testing.T, l *Ledger, c arbiter.Command) arbiter.Record {
	t.Helper()
	r, err := try(l, c, patience)
	if err != nil {
		t.Fatalf("%v: %v", c, err)
	}
	return r
}

func TestEtcd(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	conforms(t, startEtcd(t, debianEtcd(t)))
}

func TestCurrentEtcd(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	conforms(t, startEtcd(t, currentEtcd(t)))
}

// conforms runs the tests that every version of etcd must pass.
func conforms(t *testing.T, e *members) {
	arbitertest.Run(t, arbitertest.Real, func(t *testing.T, nodes ...string) map[string]arbitertest.Ledger {
		return asBackends(newCluster(t, e, longTTL, nodes...))
	})
	t.Run("spans", func(t *testing.T) { spansOnEtcd(t, e) })
	t.Run("imports", func(t *testing.T) { importsOnEtcd(t, e) })
	t.Run("faults", func(t *testing.T) { faults(t, e) })
}

package netns_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	// ttl is short, so that the tests are.
	ttl = 1500 * time.Millisecond
	// advert is short, because the first claim ever of a group waits for three of them. In a protected group they decide nothing.
	advert = 250 * time.Millisecond
	// patience bounds every wait. Nothing should take a third of it.
	patience = 90 * time.Second
	// stumble is what a busy machine may cost when nothing moves. Whatever moves without being planned costs
	// more: the pause between two readings of the power alone is twice as long.
	stumble = 250 * time.Millisecond
	// unhurried is what a take-over may cost beyond a ttl on a busy machine: less than a device that is waited for in
	// vain. How short it is, make bench measures.
	unhurried = 6 * time.Second
)

// tolerant returns the ttl for a test. A daemon that gets no CPU time for most of a ttl rightly
// loses its lease, so the ttl is doubled in the tiers that may run on a busy machine.
func tolerant(ttl time.Duration) time.Duration {
	if tier.Exhaustive() {
		return ttl
	}
	return 2 * ttl
}

// longTTL is for tests in which a restart or an election must end within a lease.
func longTTL(o *lab.Options) { o.TTL = tolerant(3 * time.Second) }

// machineDir returns a temporary directory for the files of a test's machines. If a disk that they
// share stalls, all voters fail at once. So the directory is in memory in the tiers that may run on
// a busy machine.
func machineDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if tier.Exhaustive() {
		return dir
	}
	if err := unix.Mount("solevip-test", dir, "tmpfs", 0, "mode=755"); err != nil {
		t.Fatalf("mount a tmpfs on %s: %v", dir, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return dir
}

// cluster is a lab with its judge, and with the test that it is for.
type cluster struct {
	t *testing.T
	*lab.Lab
	judge *lab.Observer
	since time.Time
	// inflicted is when the last fault had certainly taken effect.
	inflicted time.Time
}

// newCluster brings up a cluster that holds the VIP. At the end of the test nobody ever had two
// holders, and nothing is left behind.
func newCluster(t *testing.T, change ...func(*lab.Options)) *cluster {
	t.Helper()
	c := newClusterOff(t, change...)
	c.must(c.Up())
	c.whole()
	return c
}

// newClusterOff is a cluster whose machines have no power yet.
func newClusterOff(t *testing.T, change ...func(*lab.Options)) *cluster {
	t.Helper()
	need.Available(t, lab.Available(lab.Solevip))
	o := lab.Options{Name: "t" + unique(), Dir: machineDir(t) + "/lab", Binary: solevip, Switch: []string{solevipLab}, TTL: tolerant(ttl)}
	for _, f := range change {
		f(&o)
	}
	if o.Advert == 0 && o.Protection != "vrrp" {
		o.Advert = advert
	}
	l, err := lab.Create(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, Lab: l, since: time.Now()}
	t.Cleanup(c.end)
	if c.judge, err = l.Observe(context.Background(), 0); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *cluster) end() {
	if c.judge != nil {
		if err := c.judge.Stop(); err != nil {
			c.t.Error(err)
		}
		r := c.judge.Report(c.since, time.Now())
		if r.TwoHolders > 0 || len(r.Outsiders) > 0 {
			c.t.Errorf("TWO HOLDERS for %v: %+v; strangers %v", r.TwoHolders, r.Overlaps, r.Outsiders)
		}
		if c.t.Failed() {
			c.story(r)
		}
	}
	if err := c.Destroy(); err != nil {
		c.t.Error(err)
	}
}

// story shows what happened, for whoever has to find out why.
func (c *cluster) story(r lab.Report) {
	events, err := c.Timeline(r)
	if err != nil {
		c.t.Error(err)
	}
	var s strings.Builder
	for _, e := range events {
		fmt.Fprintf(&s, "%+9.3f %-6s %s\n", e.At.Sub(r.From).Seconds(), e.Who, e.Text)
	}
	c.t.Logf("what happened:\n%s", s.String())
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) within() (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(c.t.Context(), patience, fmt.Errorf("it took more than %v", patience))
}

// whole waits until the cluster is.
func (c *cluster) whole() {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	c.must(c.AwaitWhole(ctx))
	_, err := c.judge.AwaitHolder(ctx, "")
	c.must(err)
}

// holder is who answers.
func (c *cluster) holder() string {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	name, err := c.judge.AwaitHolder(ctx, "")
	c.must(err)
	return name
}

// answers waits until a machine does.
func (c *cluster) answers(node string) {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	_, err := c.judge.AwaitHolder(ctx, node)
	c.must(err)
}

// silent waits until nobody answers.
func (c *cluster) silent() {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	c.must(c.judge.Await(ctx, func(holders []string) bool { return len(holders) == 0 }))
}

// watch lets real time pass, and reports what was seen since.
func (c *cluster) watch(from time.Time, d time.Duration) lab.Report {
	c.t.Helper()
	c.must(c.judge.Watch(c.t.Context(), d))
	return c.judge.Report(from, time.Now())
}

// says waits until a daemon does, and returns the whole of it.
func (c *cluster) says(node string, what func(api.Status) bool) api.Status {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	s, err := c.AwaitStatus(ctx, node, what)
	c.must(err)
	return s
}

func (c *cluster) status(node string) api.Status {
	c.t.Helper()
	return c.says(node, func(api.Status) bool { return true })
}

func (c *cluster) epoch(node string) uint64 { return lab.GroupOf(c.status(node)).Epoch }

// play inflicts a fault on the holder, and judges what always must be.
func (c *cluster) play(f lab.Fault, atLeast time.Duration) lab.Result {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	inflict := f.Inflict
	f.Inflict = func(ctx context.Context, l *lab.Lab, holder string) error {
		defer func() { c.inflicted = time.Now() }()
		return inflict(ctx, l, holder)
	}
	r, err := c.Play(ctx, c.judge, f, atLeast)
	c.must(err)
	note(f.Name+", "+c.Protection+c.ledgerKind(), c.TTL, r.Report)
	c.t.Logf("%s: outage %v, two holders %v, stall %v", f.Name, r.Outage.Length(), r.TwoHolders, r.Stall)
	return r
}

// ledgerKind ends the name of a figure.
func (c *cluster) ledgerKind() string {
	switch {
	case len(c.Etcd) > 0:
		return ", on etcd"
	case c.Remote:
		return ", remote ledger"
	}
	return ""
}

// tookOver checks a take-over: one epoch later, by the other member, on this evidence.
func (c *cluster) tookOver(r lab.Result, epochBefore uint64, evidence string) {
	c.t.Helper()
	successor := lab.Other(r.Holder)
	s := c.says(successor, func(s api.Status) bool { return lab.GroupOf(s).Held && lab.GroupOf(s).Holder == successor })
	g := lab.GroupOf(s)
	if g.Epoch != epochBefore+1 || g.Evidence != evidence || g.Previous != r.Holder {
		c.t.Errorf("epoch %d (before: %d), evidence %q of %q; want one epoch more, %q of %q", g.Epoch, epochBefore, g.Evidence, g.Previous, evidence, r.Holder)
	}
	shot := slices.ContainsFunc(s.Fences, func(f api.Fence) bool {
		return f.Target == r.Holder && f.By == successor && f.Epoch == g.Epoch && f.Outcome == "off"
	})
	if shot != (evidence == "power-off-verified") {
		c.t.Errorf("fenced: %v, with evidence %s: %+v", shot, evidence, s.Fences)
	}
}

// nothingMoved checks that a window had no outage, no fence and no new epoch.
func (c *cluster) nothingMoved(r lab.Report, holder string, epochBefore uint64) {
	c.t.Helper()
	c.unnoticed(r)
	if last := r.LastHolder(); last != holder {
		c.t.Errorf("%q answers, not %s", last, holder)
	}
	s := c.status(holder)
	if g := lab.GroupOf(s); g.Epoch != epochBefore || len(s.Fences) > 0 {
		c.t.Errorf("epoch %d (before: %d), fences %+v", g.Epoch, epochBefore, s.Fences)
	}
}

// unnoticed checks that a client did not notice that anything moved. What the judge itself had to wait
// for a processor, everything else on this machine had to wait, too.
func (c *cluster) unnoticed(r lab.Report) {
	c.t.Helper()
	limit := stumble + r.Stall
	if len(r.Holders) == 1 && !r.Holders[0].From.After(r.From) {
		limit = tier.Limit(limit) // the answers have no gap, so they were only late
	}
	if out := r.Outage.Length(); out > limit {
		c.t.Errorf("outage of %v from %v on; want at most %v, and the judge's own pause of %v", out, r.Outage.From.Sub(r.From), stumble, r.Stall)
	}
}

// lastAnswer is when a machine last answered within a report.
func lastAnswer(r lab.Report, node string) time.Time {
	var last time.Time
	for _, s := range r.Holders {
		if s.Node == node && s.To.After(last) {
			last = s.To
		}
	}
	return last
}

// goneByDeadline checks that a machine that could not renew after a moment answered no longer than
// the lease that it had then.
func (c *cluster) goneByDeadline(r lab.Report, node string) {
	c.t.Helper()
	from := r.From
	if c.inflicted.After(from) { // the node could renew until then
		from = c.inflicted
	}
	if held := lastAnswer(r, node).Sub(from); held > c.TTL {
		c.t.Errorf("%s answered for %v after it could renew no more; its lease is %v", node, held, c.TTL)
	}
}

package remote_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/raftnode"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

// quorum is three arbiters with disks and certificates, on a network in memory.
type quorum struct {
	t       testing.TB
	ttl     time.Duration
	dir     string // the authority in pki, the disks beside it
	names   []string
	peers   []raftnode.Peer
	net     *arbitertest.Fabric
	nodes   map[string]*raftnode.Node
	delay   atomic.Int64 // of entries between them
	perByte atomic.Int64 // the same, for each of its bytes
}

const (
	shortTTL = 1500 * time.Millisecond // of the arbiters, for quick elections
	guestTTL = 3 * time.Second
	patience = 20 * time.Second
)

// virtual runs a test with three arbiters in virtual time.
func virtual(t *testing.T, ttl time.Duration, test func(t *testing.T, q *quorum)) {
	synctest.Test(t, func(t *testing.T) { test(t, newQuorum(t, ttl)) })
}

func newQuorum(t testing.TB, ttl time.Duration) *quorum {
	t.Helper()
	return startQuorum(t, ttl, arbiter.Version)
}

// startQuorum puts a version of the ledger in force among the arbiters.
func startQuorum(t testing.TB, ttl time.Duration, version int) *quorum {
	t.Helper()
	q := &quorum{t: t, ttl: ttl, dir: t.TempDir(), names: []string{"arb1", "arb2", "arb3"}, nodes: map[string]*raftnode.Node{}, net: arbitertest.NewFabric()}
	if _, err := cert.Init(q.pki(), "arbiters"); err != nil {
		t.Fatal(err)
	}
	for _, n := range q.names {
		q.peers = append(q.peers, raftnode.Peer{Name: n, Address: n + ":7420", Arbiter: true})
		if _, err := cert.Issue(q.pki(), n); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		for name := range q.nodes {
			q.stop(name)
		}
		q.net.Close()
	})
	for _, n := range q.names {
		q.start(n)
	}
	q.leader()
	for _, n := range q.names { // as their daemons do
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		if _, err := q.nodes[n].Propose(ctx, arbiter.Register{Boot: boot(n), Knows: version, Nodes: q.names}); err != nil {
			t.Fatal(err)
		}
		cancel()
	}
	return q
}

func (q *quorum) pki() string { return filepath.Join(q.dir, "pki") }

// own is an arbiter's own certificate.
func (q *quorum) own(name string) *cert.TLS {
	q.t.Helper()
	x, err := cert.Load(filepath.Join(q.pki(), cert.AuthorityCert), filepath.Join(q.pki(), name+".crt"), filepath.Join(q.pki(), name+".key"))
	if err != nil {
		q.t.Fatal(err)
	}
	return x
}

func (q *quorum) start(name string) {
	q.t.Helper()
	n, err := raftnode.Start(context.Background(), raftnode.Options{
		Self: name, Cluster: "arbiters", Peers: q.peers, Dir: filepath.Join(q.dir, name), TLS: q.own(name), TTL: q.ttl,
		Listener: q.net.Listen(name), Dial: q.dialer(name), Log: logOf(q.t, name),
	})
	if err != nil {
		q.t.Fatalf("start %s: %v", name, err)
	}
	q.nodes[name] = n
}

func (q *quorum) stop(name string) {
	q.t.Helper()
	n := q.nodes[name]
	delete(q.nodes, name)
	if err := n.Close(); err != nil {
		q.t.Errorf("stop %s: %v", name, err)
	}
}

// cut has nothing arrive between two hosts, and nobody told.
func (q *quorum) cut(a, b string) {
	q.net.Cut(a, b)
	q.net.Cut(b, a)
}

// host is where a guest is on the network.
func host(cluster, node string) string { return node + "." + cluster }

// kill ends an arbiter that the others have no word of any more, and so hands over to nobody.
func (q *quorum) kill(name string) {
	q.t.Helper()
	for _, other := range q.names {
		q.cut(name, other)
	}
	q.stop(name)
	q.net.Heal(name)
}

func (q *quorum) leader() string {
	q.t.Helper()
	var name string
	until(q.t, "a leader", func() bool {
		for _, n := range q.nodes {
			if n.Status().State == raftnode.Leader {
				name = n.Status().Leader
			}
		}
		return name != ""
	})
	return name
}

// admit makes a guest's certificate.
func (q *quorum) admit(cluster, node string) *cert.TLS {
	q.t.Helper()
	f, err := cert.Admit(q.pki(), cluster, node)
	if err != nil {
		q.t.Fatal(err)
	}
	x, err := cert.LoadGuest(f.CA, f.Cert, f.Key)
	if err != nil {
		q.t.Fatal(err)
	}
	return x
}

func (q *quorum) options(cluster, node string) remote.Options {
	o := remote.Options{
		Cluster: cluster, Node: node, TLS: q.admit(cluster, node), TTL: guestTTL, Dir: filepath.Join(q.dir, "guests", cluster, node),
		Dial: q.net.Dialer(host(cluster, node)), Log: logOf(q.t, host(cluster, node)),
	}
	for _, p := range q.peers {
		o.Arbiters = append(o.Arbiters, p.Address)
	}
	return o
}

// guest opens the ledger of a cluster as one of its nodes, until the test ends.
func (q *quorum) guest(cluster, node string) *remote.Ledger {
	q.t.Helper()
	return open(q.t, q.options(cluster, node))
}

func open(t testing.TB, o remote.Options) *remote.Ledger {
	t.Helper()
	l, err := remote.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

func logOf(t testing.TB, name string) *slog.Logger {
	if !testing.Verbose() {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelInfo})).With("node", name)
}

func until(t testing.TB, what string, cond func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !cond(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("after %v: not yet %s", patience, what)
		}
	}
}

// mustTake takes a group, again after an outcome that isn't known, as the claim rule does.
func mustTake(t testing.TB, l *remote.Ledger, c arbiter.Take) arbiter.Record {
	t.Helper()
	for range 10 {
		ctx, cancel := context.WithTimeout(context.Background(), guestTTL/4)
		r, err := l.Propose(ctx, c)
		cancel()
		if err == nil {
			return r
		}
		if arbiter.RefusedAs(err) != "" {
			t.Fatalf("%v: %v", c, err)
		}
		t.Logf("%v", err)
		if r = read(t, l); r.Groups[c.Group].Holder == c.Boot {
			return r
		}
	}
	t.Fatalf("%v: not agreed", c)
	return arbiter.Record{}
}

func propose(t testing.TB, l *remote.Ledger, c arbiter.Command) arbiter.Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	r, err := l.Propose(ctx, c)
	if err != nil {
		t.Fatalf("%v: %v (%+v)", c, err, l.Status())
	}
	return r
}

func read(t testing.TB, l *remote.Ledger) arbiter.Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	r, err := l.Read(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func boot(node string) arbiter.Boot {
	return arbiter.Boot{Node: node, Kernel: "kernel-" + node, Incarnation: "incarnation-" + node}
}

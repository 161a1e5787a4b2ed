package raftnode

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/memdir"
)

// cluster is a set of nodes on a fabric, with their disks.
type cluster struct {
	t      testing.TB
	net    *arbitertest.Fabric
	dir    string
	peers  []Peer
	ttl    time.Duration
	tls    map[string]*cert.TLS // nil for an insecure cluster
	log    *slog.Logger
	nodes  map[string]*Node
	grace  time.Duration  // is added to the test's limits in real time, where the machine may be busy
	tuneup func(*Options) // last change before a start

	forgets atomic.Bool // disks are put back on purpose
	forgot  atomic.Bool // somebody noticed
}

// alarm is a log that fails the test when it speaks of a disk that was put back, or of replicas
// that differ, and there are none.
type alarm struct {
	slog.Handler
	c *cluster
}

func (a alarm) Enabled(context.Context, slog.Level) bool { return true }

func (a alarm) WithAttrs(with []slog.Attr) slog.Handler { return alarm{a.Handler.WithAttrs(with), a.c} }

func (a alarm) Handle(ctx context.Context, r slog.Record) error {
	text := r.Message
	r.Attrs(func(x slog.Attr) bool { text += " " + x.Value.String(); return true })
	if strings.Contains(text, "rolled back") || strings.Contains(text, "put back") || strings.Contains(r.Message, "replicas of the ledger differ") {
		a.c.forgot.Store(true)
		if !a.c.forgets.Load() {
			a.c.t.Errorf("false alarm: %s", text)
		}
	}
	if !a.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return a.Handler.Handle(ctx, r)
}

// newCluster makes a cluster of which nothing runs yet. Names that begin with "arb" are arbiters.
func newCluster(t testing.TB, names ...string) *cluster {
	c := &cluster{t: t, net: arbitertest.NewFabric(), dir: memdir.New(t), ttl: 1500 * time.Millisecond, nodes: map[string]*Node{}, log: slog.New(slog.DiscardHandler)}
	if testing.Verbose() {
		c.log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelInfo}))
	}
	c.log = slog.New(alarm{c.log.Handler(), c})
	for _, n := range names {
		c.peers = append(c.peers, Peer{Name: n, Address: n + ":7420", Arbiter: len(n) > 2 && n[:3] == "arb"})
	}
	return c
}

func (c *cluster) options(name string) Options {
	o := Options{
		Self: name, Cluster: "orders", Peers: c.peers, Dir: filepath.Join(c.dir, name), Insecure: c.tls == nil, TTL: c.ttl,
		Log: c.log.With("node", name), Listener: c.net.Listen(name), Dial: c.net.Dialer(name),
	}
	if c.tls != nil {
		o.TLS = c.tls[name]
	}
	if c.tuneup != nil {
		c.tuneup(&o)
	}
	return o
}

func (c *cluster) start(names ...string) {
	c.t.Helper()
	for _, name := range names {
		o := c.options(name)
		n, err := Start(context.Background(), o)
		if err != nil {
			c.t.Fatalf("start %s: %v", name, err)
		}
		c.nodes[name] = n
	}
}

func (c *cluster) startAll() {
	c.t.Helper()
	c.start(nodeNames(c.peers)...)
}

// startSettled starts the nodes that don't run, and waits until all follow one leader. The first
// leader after a start may meet a newer term at once, and leave a command's outcome unknown.
func (c *cluster) startSettled() {
	c.t.Helper()
	c.startAllMissing()
	c.leader()
}

// crash ends a node without a word to the others.
func (c *cluster) crash(name string) {
	c.t.Helper()
	c.isolate(name)
	n := c.nodes[name]
	delete(c.nodes, name)
	if err := n.Close(); err != nil {
		c.t.Errorf("crash %s: %v", name, err)
	}
	c.net.Heal(name)
}

func (c *cluster) isolate(name string) {
	for _, p := range c.peers {
		c.net.Cut(name, p.Name)
		c.net.Cut(p.Name, name)
	}
}

func (c *cluster) stop(name string) {
	c.t.Helper()
	n := c.nodes[name]
	delete(c.nodes, name)
	if err := n.Close(); err != nil {
		c.t.Errorf("stop %s: %v", name, err)
	}
}

func (c *cluster) stopAll() {
	for name := range c.nodes {
		c.stop(name)
	}
	c.net.Close()
}

// until waits for a condition, in the time that the test runs in.
func (c *cluster) until(what string, limit time.Duration, cond func() bool) time.Duration {
	c.t.Helper()
	began := time.Now()
	for !cond() {
		if time.Since(began) > limit+c.grace {
			for name, n := range c.nodes {
				c.t.Logf("%s: %+v", name, n.Status())
			}
			c.t.Fatalf("after %v: not yet %s", limit, what)
		}
		time.Sleep(5 * time.Millisecond)
	}
	return time.Since(began)
}

// leader waits until all running nodes agree on a running leader, and returns it.
func (c *cluster) leader() string {
	c.t.Helper()
	var name string
	c.until("one leader", 30*time.Second, func() bool {
		name = ""
		for _, n := range c.nodes {
			s := n.Status()
			if s.Leader == "" || name != "" && s.Leader != name || !s.Quorum {
				return false
			}
			name = s.Leader
		}
		n := c.nodes[name]
		return n != nil && n.Status().State == Leader
	})
	return name
}

func (c *cluster) follower() string {
	leader := c.leader()
	for _, name := range nodeNames(c.peers) {
		if name != leader && c.nodes[name] != nil {
			return name
		}
	}
	c.t.Fatal("no follower")
	return ""
}

func boot(node string) arbiter.Boot {
	return arbiter.Boot{Node: node, Kernel: "kernel-" + node, Incarnation: "incarnation-" + node}
}

// propose has a command agreed by its actor's node, or fails the test.
func (c *cluster) propose(cmd arbiter.Command) arbiter.Record {
	c.t.Helper()
	r, err := c.try(cmd, 10*time.Second)
	if err != nil {
		c.t.Fatalf("propose: %v", err)
	}
	return r
}

func (c *cluster) try(cmd arbiter.Command, limit time.Duration) (arbiter.Record, error) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), limit+c.grace, fmt.Errorf("the test's limit of %v", limit))
	defer cancel()
	return c.nodes[cmd.Actor()].Propose(ctx, cmd)
}

func nodeNames(peers []Peer) []string { return (&Options{Peers: peers}).untimed().Names() }

func entry(t *testing.T, index uint64, items ...proposal.Item) *raft.Log {
	t.Helper()
	b, err := proposal.EncodeEntry(items...)
	if err != nil {
		t.Fatal(err)
	}
	return &raft.Log{Index: index, Data: b}
}

func in(space string, c arbiter.Command) proposal.Item {
	return proposal.Item{Tenant: space, Command: arbiter.Encode(c)}
}

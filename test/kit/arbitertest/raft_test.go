package arbitertest

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/raftnode"
)

// raftCluster is three nodes with disks, on a network in memory.
type raftCluster struct {
	t     *testing.T
	dir   string
	peers []raftnode.Peer
	net   *Fabric

	mu    sync.Mutex
	nodes map[string]*raftnode.Node
}

const raftTTL = 3 * time.Second

func newRaft(t *testing.T) *raftCluster {
	c := &raftCluster{t: t, dir: t.TempDir(), net: NewFabric(), nodes: map[string]*raftnode.Node{}}
	for _, n := range Nodes {
		c.peers = append(c.peers, raftnode.Peer{Name: n, Address: n + ":7420"})
	}
	for _, n := range Nodes {
		c.start(n)
	}
	t.Cleanup(func() {
		for _, n := range Nodes {
			if err := c.node(n).Close(); err != nil {
				t.Errorf("close %s: %v", n, err)
			}
		}
		c.net.Close()
	})
	return c
}

func (c *raftCluster) start(name string) {
	c.t.Helper()
	n, err := raftnode.Start(context.Background(), raftnode.Options{
		Self: name, Cluster: "orders", Peers: c.peers, Dir: filepath.Join(c.dir, name), Insecure: true, TTL: raftTTL,
		Listener: c.net.Listen(name), Dial: c.net.Dialer(name), Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		c.t.Fatalf("start %s: %v", name, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[name] = n
}

func (c *raftCluster) node(name string) *raftnode.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[name]
}

// leader waits for one.
func (c *raftCluster) leader() string {
	c.t.Helper()
	for until := time.Now().Add(patience); time.Now().Before(until); sleep.For(c.t.Context(), 10*time.Millisecond) {
		for _, n := range Nodes {
			if c.node(n).Status().State == raftnode.Leader {
				return n
			}
		}
	}
	c.t.Fatal("no leader")
	return ""
}

func (c *raftCluster) isolate(name string) {
	for _, n := range Nodes {
		c.net.Cut(name, n)
		c.net.Cut(n, name)
	}
}

// ledgers are the nodes, each in whichever life it is in.
func (c *raftCluster) ledgers() map[string]Ledger {
	out := map[string]Ledger{}
	for _, n := range Nodes {
		out[n] = raftLedger{c, n}
	}
	return out
}

type raftLedger struct {
	*raftCluster
	name string
}

func (l raftLedger) Propose(ctx context.Context, c arbiter.Command) (arbiter.Record, error) {
	return l.node(l.name).Propose(ctx, c)
}

func (l raftLedger) Read(ctx context.Context) (arbiter.Record, error) {
	return l.node(l.name).Read(ctx)
}

func (l raftLedger) Watch(ctx context.Context) <-chan arbiter.Record {
	return l.node(l.name).Watch(ctx)
}

func TestRaft(t *testing.T) {
	Run(t, synctest.Test, func(t *testing.T, _ ...string) map[string]Ledger {
		c := newRaft(t)
		c.leader()
		return c.ledgers()
	})
}

func TestRaftUnderFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRaft(t)
		c.leader()
		wait := func(d time.Duration) { sleep.For(t.Context(), d) }
		Concurrent(t, c.ledgers(), Load{Seed: 11, Repeats: true, NotProposed: arbiter.ErrNotProposed}, func() {
			wait(500 * time.Millisecond)

			leader := c.leader()
			t.Logf("%s, the leader, dies", leader)
			c.isolate(leader) // so that it hands over to nobody
			if err := c.node(leader).Close(); err != nil {
				t.Error(err)
			}
			c.net.Heal()
			wait(2 * time.Second)
			c.start(leader)
			wait(time.Second)

			leader = c.leader()
			t.Logf("%s, the leader, is cut off: its connections stay open and carry nothing", leader)
			c.isolate(leader)
			wait(3 * time.Second)
			c.net.Heal()
			wait(time.Second)
		})
	})
}

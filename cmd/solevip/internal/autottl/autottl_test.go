package autottl

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/config"
)

const file = `
cluster:
  name: shop
  insecure: true
  nodes: {arb: {address: 10.0.0.7, role: arbiter}, db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}}
fencing: {db1: {levels: [[{script: {path: /off}}]]}, db2: {levels: [[{script: {path: /off}}]]}}
groups: {web: {instances: [{interface: eth0, vrid: 1, addresses: [10.0.0.100]}]}}
`

const virtual, physical = arbiter.Virtual, arbiter.Physical

func parse(t *testing.T, text string) config.Config {
	t.Helper()
	c, err := config.Parse("f", []byte(text), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// node is a daemon, as far as it concerns the ttl.
type node struct {
	name, dir, text string
	platform        arbiter.Platform
	old, down       bool // it runs the previous release; it doesn't run
	edited          bool // so it doesn't reload by itself
	follower        *Follower
	records         chan arbiter.Record
}

// cluster runs followers over the real rules of the ledger. db2 holds the group.
type cluster struct {
	t       *testing.T
	record  arbiter.Record
	nodes   []*node
	reloads []string
	last    time.Time // of the last reload
	due     chan *node
}

func play(t *testing.T, arb, db1, db2 arbiter.Platform, story func(c *cluster, arb, db1, db2 *node)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, due: make(chan *node, 3)}
		for i, p := range []arbiter.Platform{arb, db1, db2} {
			name := []string{"arb", "db1", "db2"}[i]
			c.nodes = append(c.nodes, &node{name: name, dir: t.TempDir(), text: file, platform: p})
		}
		defer func() {
			for _, n := range c.nodes {
				n.stop()
			}
		}()
		story(c, c.nodes[0], c.nodes[1], c.nodes[2])
	})
}

func (n *node) boot() arbiter.Boot { return arbiter.Boot{Node: n.name, Kernel: "k", Incarnation: "i"} }

func (n *node) stop() {
	if n.records != nil {
		close(n.records)
		n.records = nil
	}
}

func (c *cluster) apply(command arbiter.Command) {
	c.t.Helper()
	var err error
	if c.record, err = arbiter.Apply(c.record, command); err != nil {
		c.t.Fatal(err)
	}
}

// start starts or reloads daemons.
func (c *cluster) start(nodes ...*node) {
	for _, n := range nodes {
		n.stop()
		conf, knows := parse(c.t, n.text), 6
		if n.old {
			if err := (lineage.Note{Place: lineage.PlaceOf(conf)}).Write(n.dir); err != nil {
				c.t.Fatal(err)
			}
		} else {
			conf, n.follower = Start(conf, n.name, n.dir, n.platform, slog.New(slog.DiscardHandler))
			n.records, knows = make(chan arbiter.Record), arbiter.Version
			go n.follower.Follow(c.t.Context(), n.records, func(context.Context) { c.due <- n })
		}
		c.apply(arbiter.Register{
			Boot: n.boot(), Seen: c.record.Nodes[n.name].Renewals, TTLMS: conf.Timing.TTL.Milliseconds(), Knows: knows,
			Nodes: []string{"arb", "db1", "db2"}, First: len(c.record.Nodes) == 0,
		})
	}
	c.record.Groups = map[string]arbiter.Group{"web": {Epoch: 1, Holder: c.nodes[2].boot()}}
}

// startOld starts the previous release everywhere.
func (c *cluster) startOld() {
	for _, n := range c.nodes {
		n.old = true
		c.start(n)
	}
}

func (c *cluster) upgrade(nodes ...*node) {
	for _, n := range nodes {
		n.old = false
		c.start(n)
	}
}

// run lets the nodes renew their leases for a while.
func (c *cluster) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		for _, n := range c.nodes {
			renewal := arbiter.Renew{Boot: n.boot()}
			if c.record.KnowsPlatforms() {
				renewal.Platform = n.platform
			}
			if !n.down {
				c.apply(renewal)
			}
		}
		for _, n := range c.nodes {
			if n.records != nil && !n.down {
				n.records <- c.record
			}
		}
		for synctest.Wait(); len(c.due) > 0; {
			c.reload(<-c.due)
		}
	}
}

func (c *cluster) reload(n *node) {
	if n.edited {
		return
	}
	if since := time.Since(c.last); since < calmTime {
		c.t.Errorf("%s reloads %v after another node", n.name, since)
	}
	c.reloads, c.last = append(c.reloads, n.name), time.Now()
	c.start(n)
}

// expect checks the ttls of arb, db1 and db2, and which nodes have reloaded by themselves.
func (c *cluster) expect(ttls string, reloads ...string) {
	c.t.Helper()
	r := c.record.Nodes
	got := fmt.Sprint(r["arb"].TTL(), r["db1"].TTL(), r["db2"].TTL())
	if got != ttls || !slices.Equal(c.reloads, reloads) {
		c.t.Errorf("the ttls are %s after reloads of %v, want %s after %v", got, c.reloads, ttls, reloads)
	}
}

func TestTheTTLChangesAfterTheLastUpgrade(t *testing.T) {
	play(t, physical, virtual, physical, func(c *cluster, arb, db1, db2 *node) {
		c.startOld()
		c.upgrade(db1, db2)
		c.run(2 * time.Minute)
		c.expect("3s 3s 3s")
		c.upgrade(arb)
		c.run(30 * time.Second)
		c.expect("10s 10s 10s", "db2", "arb", "db1")
		c.start(arb, db1, db2) // a restart needs no second reload
		c.run(time.Minute)
		c.expect("10s 10s 10s", "db2", "arb", "db1")
	})
}

func TestPhysicalMembersKeepTheirTTL(t *testing.T) {
	play(t, virtual, physical, physical, func(c *cluster, arb, db1, db2 *node) {
		c.startOld()
		c.upgrade(arb, db1, db2)
		c.run(time.Minute)
		c.expect("3s 3s 3s")
	})
}

func TestNewVirtualMachinesNeedNoReload(t *testing.T) {
	play(t, virtual, virtual, virtual, func(c *cluster, arb, db1, db2 *node) {
		c.start(arb, db1, db2)
		c.run(time.Minute)
		c.expect("10s 10s 10s")
	})
}

func TestAVirtualArbiterCorrectsItsGuess(t *testing.T) {
	play(t, virtual, physical, physical, func(c *cluster, arb, db1, db2 *node) {
		c.start(arb, db1, db2)
		c.run(time.Minute)
		c.expect("3s 3s 3s", "arb")
	})
}

func TestANewNodeAmongOlderOnesTakesTheirTTL(t *testing.T) {
	play(t, virtual, virtual, virtual, func(c *cluster, _, db1, _ *node) {
		c.startOld()
		db1.dir = t.TempDir()
		c.upgrade(db1)
		c.run(time.Minute)
		c.expect("3s 3s 3s", "db1")
	})
}

func TestTheLastVirtualMemberIsReplaced(t *testing.T) {
	play(t, virtual, virtual, physical, func(c *cluster, arb, db1, db2 *node) {
		c.start(arb, db1, db2)
		c.run(time.Minute)
		db1.dir, db1.platform = t.TempDir(), physical
		c.start(db1)
		c.run(time.Minute)
		c.expect("3s 3s 3s", "db2", "arb", "db2") // the holder goes last
	})
}

func TestNoReloadWhileTheClusterIsBusy(t *testing.T) {
	for name, set := range map[string]func(c *cluster, on bool){
		"the quorum needs every node": func(c *cluster, on bool) { c.nodes[0].down = on },
		"a maintenance":               func(c *cluster, on bool) { c.record.Maintenance.On = on },
		"a failover": func(c *cluster, on bool) {
			g := arbiter.Group{Epoch: 1, Holder: c.nodes[2].boot()}
			if on {
				g.Suspect = c.nodes[1].boot()
			}
			c.record.Groups = map[string]arbiter.Group{"web": g}
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, virtual, virtual, virtual, func(c *cluster, arb, db1, db2 *node) {
				c.startOld()
				c.upgrade(arb, db1, db2)
				set(c, true)
				c.run(2 * time.Minute)
				c.expect("3s 3s 3s")
				set(c, false)
				c.run(30 * time.Second)
				c.expect("10s 10s 10s", "db2", "arb", "db1")
			})
		})
	}
}

func TestANodeThatKeepsItsTTLIsPassedAndReported(t *testing.T) {
	for name, keep := range map[string]func(*node){
		"its file has a ttl":  func(n *node) { n.text += "ledger: {ttl: 3s}\n" },
		"its file was edited": func(n *node) { n.edited = true },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, virtual, virtual, virtual, func(c *cluster, arb, db1, db2 *node) {
				keep(arb)
				c.startOld()
				c.upgrade(arb, db1, db2)
				c.run(time.Minute)
				c.expect("3s 10s 10s", "db2", "db1")
				if early := db1.follower.Problems(); early != nil {
					t.Errorf("a change that may be under way is reported: %v", early)
				}
				c.run(differTime)
				if got := fmt.Sprint(db1.follower.Problems()); !strings.Contains(got, "10s on db1 and 3s on arb") {
					t.Errorf("got %s", got)
				}
			})
		})
	}
}

func TestANoteThatCantBeSavedCausesNoReload(t *testing.T) {
	play(t, virtual, virtual, virtual, func(c *cluster, arb, db1, db2 *node) {
		c.startOld()
		if err := os.Mkdir(filepath.Join(db1.dir, noteFile), 0o700); err != nil {
			t.Fatal(err)
		}
		c.upgrade(arb, db1, db2)
		c.run(time.Minute)
		c.expect("10s 3s 10s", "db2", "arb")
	})
}

func TestAReloadNeverLengthensTheWatchdog(t *testing.T) {
	short, dir := parse(t, strings.Replace(file, "  nodes", "  watchdog: {device: /dev/w}\n  nodes", 1)), t.TempDir()
	long := config.WithDefaultTTL(short, config.LongTTL)
	timeout := func(next config.Config) time.Duration {
		self, _ := ReadRunning(dir).KeepWatchdog(next, "db1").Node("db1")
		return self.Watchdog.Timeout
	}
	for _, row := range []struct{ running, next config.Config }{{short, long}, {long, short}} {
		if err := SaveRunning(dir, row.running, "db1"); err != nil {
			t.Fatal(err)
		}
		if got := timeout(row.next); got != time.Second || ReadRunning(dir).TTL != row.running.Timing.TTL {
			t.Errorf("from a ttl of %v, the timeout is %v", ReadRunning(dir).TTL, got)
		}
	}
	if dir = t.TempDir(); timeout(long) != 5*time.Second {
		t.Errorf("after a clean stop, the timeout is %v", timeout(long))
	}
}

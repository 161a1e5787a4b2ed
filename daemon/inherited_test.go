package daemon_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
)

// ttlOf has a node's file say another ttl.
func (c *cluster) ttlOf(node string, ttl time.Duration) {
	was := c.alter
	c.alter = func(name string, o *daemon.Options) {
		if was != nil {
			was(name, o)
		}
		if name == node {
			o.TTL, o.Margin = ttl, max(ttl/20, margin)
		}
	}
}

// The holder's daemon dies between its registration with another ttl and the first renewal. The
// other node goes by what was registered, so the kernel must go by that already.
func TestAnotherTTLIsInForceBeforeItIsRegistered(t *testing.T) {
	for name, change := range map[string]struct{ from, to time.Duration }{
		"shorter": {30 * time.Second, 3 * time.Second}, "longer": {3 * time.Second, 30 * time.Second},
	} {
		for way, restart := range map[string]func(*cluster){
			"reloaded": func(c *cluster) { c.replace("db1") },
			"killed and started": func(c *cluster) {
				c.kill("db1")
				c.start("db1")
			},
		} {
			t.Run(name+", "+way, func(t *testing.T) {
				story(t, func(t *testing.T, c *cluster) {
					c.protection = arbiter.ProtectLease
					c.ttlOf("db1", change.from)
					c.held()
					time.Sleep(2 * change.from)
					c.ttlOf("db1", change.to)
					from := c.now()
					k := c.machine["db1"].kernel
					k.mu.Lock()
					k.dozes = 20 * time.Millisecond // longer than the ledger takes
					k.fail = func(string, string) error {
						if _, registered := c.tape.find("ledger db1: register", from); registered {
							return errKilled
						}
						return nil
					}
					k.mu.Unlock()
					restart(c)
					at := c.awaitFrom(from, "ledger db1: register", 2*time.Second)
					c.want("up when it dies", c.upOn("db1"), true)
					c.kill("db1")
					c.awaitFrom(at, "db2 binds db", 2*max(change.from, change.to))
					c.want("epoch", c.db("db2").Epoch, uint64(2))
				})
			})
		}
	}
}

// The files are of another life of the node, of which the ledger says something else: nothing in
// them counts, not even for a moment.
func TestWhatAnotherBootLeftUpIsNotKept(t *testing.T) {
	for name, other := range map[string]func(*arbiter.Boot){
		"the machine was started again":  func(b *arbiter.Boot) { b.Kernel = "boot-7" },
		"the state directory is another": func(b *arbiter.Boot) { b.Incarnation = "i-7" },
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.held()
				c.kill("db1")
				c.alter = func(node string, o *daemon.Options) {
					if node == "db1" {
						other(&o.Boot)
					}
				}
				from := c.now()
				c.start("db1")
				c.awaitFrom(from, "db1 sweeps, keeps []", time.Second)
				c.want("up", c.upOn("db1"), false)
				time.Sleep(3 * takeover)
			})
		})
	}
}

package daemon_test

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
)

// The ttl is lowered as docs/operation.md says: the file changes, and the daemons are reloaded one after the other.
func TestALoweredTTLShootsNobody(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, _, stage string, _ hook.Facts) error {
			if stage == "demote" { // mysqld takes its time
				time.Sleep(time.Second)
			}
			return nil
		}
		c.alter = func(node string, o *daemon.Options) {
			if node == "db2" {
				o.TTL, o.Margin = 600*time.Millisecond, 60*time.Millisecond
			}
		}
		c.start("db1")
		c.await("db1 announces db", 3*takeover)
		c.start("db2")
		time.Sleep(5 * takeover)
		c.want("shots", c.tape.count("db2 shoots db1"), 0)
		c.want("epochs", c.ledger.record().Groups["db"].Epoch, uint64(1))
	})
}

// The holder is cut off before it was restarted with the new ttl: its lease is still as long as it was.
func TestALoweredTTLCutsNoLeaseShort(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.protection = arbiter.ProtectLease
		c.alter = func(node string, o *daemon.Options) {
			if node == "db2" {
				o.TTL, o.Margin = 1500*time.Millisecond, 75*time.Millisecond
			}
		}
		c.start("db1")
		c.await("db1 announces db", 3*takeover)
		c.start("db2")
		time.Sleep(2 * takeover)
		c.machine["db1"].running.replica.set(silent)
		time.Sleep(2 * takeover)
		c.machine["db1"].running.replica.set(reachable)
	})
}

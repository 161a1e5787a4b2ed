package daemon_test

import (
	"errors"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/health"
)

// TestANodeTakesNoPartBeforeItsStartDelayIsOver holds for every protection: nothing is asked for, and what was up already
// when the daemon started is kept.
func TestANodeTakesNoPartBeforeItsStartDelayIsOver(t *testing.T) {
	const delay = 20 * time.Second
	for _, protection := range []arbiter.Protection{arbiter.ProtectVRRP, arbiter.ProtectLease, arbiter.ProtectFence} {
		t.Run(string(protection), func(t *testing.T) {
			story(t, func(t *testing.T, c *cluster) {
				c.protection, c.startDelay = protection, delay
				c.start("db1")
				time.Sleep(time.Second)
				c.start("db2")
				time.Sleep(delay - time.Second - time.Millisecond)
				c.want("binds", c.tape.count("db1 binds")+c.tape.count("db2 binds"), 0)
				c.want("role", c.db("db1").Role, "backup")
				c.want("reason", c.db("db1").Reason, "the start delay of 20s is not over")
				c.await("db1 announces db", 2*takeover+4*time.Second)

				time.Sleep(10 * time.Second)
				c.kill("db1")
				time.Sleep(100 * time.Millisecond)
				c.start("db1")
				time.Sleep(2 * delay)
				c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
				c.want("binds on db2", c.tape.count("db2 binds"), 0)
			})
		})
	}
}

// TestAStartDelayAndACheckAreBothWaitedFor has a check that answers first, and says nothing good.
func TestAStartDelayAndACheckAreBothWaitedFor(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.startDelay = 5 * time.Second
		services := checked(c, health.Options{Name: "disk", Interval: time.Second, Timeout: time.Second, Fall: 2, Rise: 2})
		services["db1"].set(errors.New("no disk"))
		c.start("db1")
		time.Sleep(4 * time.Second)
		c.want("role", c.db("db1").Role, "fault")
		time.Sleep(4 * time.Second)
		c.want("binds", c.tape.count("db1 binds"), 0)
		services["db1"].set(nil)
		c.await("db1 binds db", 7*time.Second)
	})
}

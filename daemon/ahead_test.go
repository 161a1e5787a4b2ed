package daemon_test

import (
	"testing"
	"time"
)

func TestAHolderWithoutPowerIsReplacedWhenItsSilenceWasWatched(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.kill("db1")
		c.machine["db1"].bmc.set((*bmc).goesOff)
		time.Sleep(interval)
		lastRenewal := c.now() - time.Duration(c.status("db2").Nodes[0].RenewalAgeMS)*time.Millisecond
		silence := c.await("db2 binds db", 2*takeover) - lastRenewal
		if silence < takeover || silence > takeover+200*time.Millisecond {
			t.Errorf("up after %v of silence, want a little more than %v", silence, takeover)
		}
		c.want("evidence", c.db("db2").Evidence, "power-off-verified")
		c.want("shots", c.tape.count("db2 shoots"), 0)
	})
}

package daemon_test

import (
	"testing"
	"time"
)

// db1 crashes, and is back with a new boot before a slow device has told db2 whether its power is on. db2 doesn't hear of that,
// because the ledger is out of its reach by then; the lease that gives it the right to shoot still runs.
func TestAFencerThatIsCutOffShootsNobodyWhoCameBack(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.machine["db1"].bmc.set(func(b *bmc) { b.takes = 4500 * time.Millisecond })
		c.kill("db1")
		c.cutOff(c.machine["db1"])
		c.await("ledger db2: intent", 2*takeover)
		c.start("db1")
		time.Sleep(takeover - interval/5)
		c.machine["db2"].running.replica.set(silent)
		c.await("ledger db1: register db1/boot-2", takeover)
		c.machine["db1"].bmc.set(func(b *bmc) { b.takes = 10 * time.Millisecond }) // the reading under way takes as long as it does
		time.Sleep(ttl)
		c.want("shots", c.tape.count("db2 shoots db1"), 0)
	})
}

package daemon_test

import (
	"testing"
	"time"
)

// A backup skips the records that bring only renewals. When it wakes, it must go by the newest one.
func TestABackupThatSkippedRenewalsKnowsThatTheHolderRenews(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.machine["db2"].running.replica.slow(time.Hour) // no answer to a beat of its own brings it a record
		time.Sleep(time.Second)
		was := c.db("db2").Reason
		for range 100 {
			time.Sleep(200 * time.Millisecond)
			if is := c.db("db2").Reason; is != was {
				t.Fatalf("the backup said %q, and at %v says %q", was, c.now(), is)
			}
		}
	})
}

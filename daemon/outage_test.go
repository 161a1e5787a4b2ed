package daemon_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
)

const reconnect = 9 * time.Second

// distant is a ledger that nodes need time to reach again.
type distant struct{ daemon.Arbiter }

func (distant) Reconnection() (time.Duration, uint64) { return reconnect, 0 }

func TestAnOperatorWaitsForAHolderToReconnect(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.alter = func(node string, o *daemon.Options) {
			o.Ledger = distant{o.Ledger}
			o.Groups[0].Member = node == "db1" // so the group stays db1's
		}
		c.held()
		c.machine["db1"].running.replica.set(silent)
		c.machine["db2"].running.replica.set(silent)
		time.Sleep(3 * ttl)
		c.machine["db2"].running.replica.set(reachable)
		time.Sleep(reconnect)
		confirm := func() error {
			return c.machine["db2"].running.FenceConfirm(t.Context(), api.ConfirmRequest{Node: "db1", Operator: "ann", Reason: "silent"})
		}
		_, err := c.fenceOff("db2", "db1", false)
		c.says(err, "db1 may still be reconnecting", "try again in")
		c.says(confirm(), "db1 may still be reconnecting")
		time.Sleep(ttl)
		if err := confirm(); err != nil {
			t.Error(err)
		}
	})
}

package daemon_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/api"
)

func TestADryRunFencesNobody(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		off := api.FenceOffRequest{Node: "db1", Operator: "ann", Reason: "dry run", DryRun: true}
		_, err := c.machine["db2"].running.FenceOff(t.Context(), off)
		c.says(err, "db1 holds db and is healthy")
		off.Force = true
		_, err = c.machine["db2"].running.FenceOff(t.Context(), off)
		c.want("with force", err, nil)

		db1, confirm := c.machine["db1"].running, api.ConfirmRequest{Node: "db2", Operator: "ann", Reason: "dry run", DryRun: true}
		c.says(db1.FenceConfirm(t.Context(), confirm), "signs of life")
		c.kill("db2")
		time.Sleep(2 * takeover)
		c.want("of a dead node", db1.FenceConfirm(t.Context(), confirm), nil)
		time.Sleep(takeover)
		c.want("fences", len(c.status("db1").Fences), 0)
		c.want("shots", c.tape.count("db2 shoots"), 0)
	})
}

package daemon_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
)

func (c *cluster) maintenance(length time.Duration) error {
	a, err := c.machine["db2"].running.Maintenance(c.t.Context(), api.MaintenanceRequest{
		On: length > 0, ForMS: length.Milliseconds(), Operator: "ann", Reason: "new switches",
	})
	c.want("changed", a.Changed, err == nil)
	return err
}

func TestMaintenanceHoldsShotsBackForItsTime(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		if err := c.maintenance(time.Minute); err != nil {
			t.Fatal(err)
		}
		began := c.now()
		s := c.status("db2")
		c.want("operator", s.Maintenance.Operator+" on "+s.Maintenance.By, "ann on db2")
		c.says(errors.New(strings.Join(s.Warnings, "; ")), "turned on by ann (new switches)")
		c.kill("db1")
		time.Sleep(50 * time.Second)
		c.want("shots", c.tape.count("db2 shoots"), 0)
		c.want("holder", c.db("db2").Holder, "db1") // nothing was taken from it
		c.says(errors.New(c.db("db2").Reason), "maintenance by ann (new switches) suspends fencing")
		at := c.await("db2 binds db epoch 2", 20*time.Second)
		if at < began+time.Minute {
			t.Errorf("taken over after %v", at-began)
		}
		time.Sleep(5 * time.Second)
		if c.ledger.record().Maintenance.On {
			t.Error("the ledger still has it, and a node that is started now would count it anew")
		}
		c.want("shown", c.status("db2").Maintenance == nil, true)
	})
}

func TestMaintenanceEndsOnAnOperatorsWord(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.log = taped(c)
		c.held()
		a, err := c.machine["db2"].running.Maintenance(t.Context(), api.MaintenanceRequest{Operator: "ann"})
		if err != nil || a.Changed {
			t.Errorf("the end of none: %v, %v", a, err)
		}
		if err := c.maintenance(time.Hour); err != nil {
			t.Fatal(err)
		}
		c.kill("db1")
		time.Sleep(3 * takeover)
		c.want("shots", c.tape.count("db2 shoots"), 0)
		if err := c.maintenance(0); err != nil {
			t.Fatal(err)
		}
		c.await("db2 binds db epoch 2", 2*takeover)
		const over = `logged WARN msg="the maintenance is over"`
		c.want("ends in db2's log", c.tape.count(over), 1)
		c.machine["db1"].boot++
		c.start("db1")
		time.Sleep(5 * time.Second)
		c.want("ends in the log of nodes, when one was started later", c.tape.count(over), 1)
	})
}

func TestSwitchoverWorksDuringMaintenance(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		if err := c.maintenance(time.Hour); err != nil {
			t.Fatal(err)
		}
		if _, err := c.switchover("db1", "db2"); err != nil {
			t.Fatal(err)
		}
		c.want("shots", c.tape.count("db1 shoots")+c.tape.count("db2 shoots"), 0)
	})
}

func TestMaintenanceWarnsOfAHolderThatIsDeadAlready(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		warning := func() api.Problem {
			a, err := c.machine["db2"].running.Maintenance(t.Context(), api.MaintenanceRequest{On: true, ForMS: 3_600_000, Operator: "ann", Reason: "new switches"})
			if err != nil {
				t.Fatal(err)
			}
			return a.Warning
		}
		c.want("while the holder beats", warning(), api.Problem{})
		c.kill("db1")
		time.Sleep(takeover * 2 / 3)
		c.want("before its lease has ended", warning().String(),
			"db1 is not responding, and held db, which no other node takes over during the maintenance; to allow the failover: solevip maintenance off")
		time.Sleep(2 * takeover)
		c.want("long after", warning().Node, "db1")
	})
}

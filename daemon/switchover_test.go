package daemon_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/hook"
)

// mysqld is a check whose one bad answer is a fault.
var mysqld = health.Options{Name: "mysqld", Interval: time.Second, Timeout: time.Second, Fall: 1, Rise: 1}

func TestAGroupIsNotMovedToANodeThatCanNotTakeIt(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		services := checked(c, mysqld)
		c.held()
		services["db2"].set(errors.New("no server at 127.0.0.1:3306"))
		time.Sleep(time.Second + interval)
		for _, on := range []string{"db1", "db2"} {
			_, err := c.switchover(on, "db2")
			c.says(err, "db2 can't take over db", "no server at 127.0.0.1:3306", "--force")
			_, err = c.switchover(on, "")
			c.says(err, "db2 can't take over db")
		}
		c.want("demotions", c.tape.count("db1 demote"), 0)

		services["db2"].set(nil)
		time.Sleep(time.Second + 200*time.Millisecond) // its next check, and its next beat early
		if _, err := c.switchover("db1", "db2"); err != nil {
			t.Errorf("right after db2 became fit: %v", err)
		}
	})
}

func TestAMoveByForceComesBackAtOnce(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		services := checked(c, mysqld)
		c.held()
		services["db2"].set(errors.New("no server at 127.0.0.1:3306"))
		time.Sleep(time.Second + interval)
		began := c.now()
		_, err := c.machine["db1"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", To: "db2", Force: true})
		c.says(err, "db2 did not take over db", "no server at 127.0.0.1:3306", "db1 holds the group now, at epoch 2")
		if took := c.now() - began; took > 200*time.Millisecond {
			t.Errorf("it was back after %v", took)
		}
	})
}

func TestASwitchoverTellsThatThePromoteHookFailed(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			if node == "db2" && stage == "promote" {
				time.Sleep(time.Second)
				return errors.New("exit status 1: the data directory is damaged")
			}
			return nil
		}
		c.held()
		for _, on := range []string{"db1", "db2"} {
			a, err := c.switchover(on, "db2")
			c.says(err, "db2 did not take over db", "the promote hook failed", "the data directory is damaged", "db1 holds the group now")
			c.want("holder in the answer", a.To, "db1")
			time.Sleep(time.Minute)
		}
	})
}

func TestADryRunMovesNothing(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		a, err := c.machine["db2"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", DryRun: true})
		if err != nil || a.From != "db1" || a.To != "db2" {
			t.Errorf("%+v, %v", a, err)
		}
		time.Sleep(takeover)
		c.want("up on db1", c.upOn("db1"), true)
	})
}

func TestASwitchoverTakesUntilTheAddressesAreUp(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, node, stage string, _ hook.Facts) error {
			if node == "db2" && stage == "promote" {
				time.Sleep(2 * time.Second)
			}
			return nil
		}
		c.held()
		a, err := c.switchover("db1", "db2")
		if err != nil || !c.upOn("db2") {
			t.Fatalf("%+v, %v; up on db2: %v", a, err, c.upOn("db2"))
		}
		if a.TookMS < 2000 || a.TookMS > 2200 {
			t.Errorf("it took %d ms by the answer", a.TookMS)
		}
	})
}

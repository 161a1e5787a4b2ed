package daemon_test

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
)

func TestANodeOutOfServiceHandsOverAndTakesNothing(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		say := func(on, node string, outOfService bool) {
			t.Helper()
			if err := c.machine[on].running.OutOfService(t.Context(), api.OutOfServiceRequest{Node: node, On: outOfService, Operator: "ann", Reason: "new disks"}); err != nil {
				t.Fatal(err)
			}
		}
		say("db2", "db1", true)
		c.await("db2 binds db epoch 2", takeover)
		c.want("nobody is shot", c.tape.count("db2 shoots"), 0)
		if text := strings.Join(c.status("db2").Warnings, "\n"); !strings.Contains(text, "db1 is out of service (set by ann: new disks)") {
			t.Errorf("the other node says: %s", text)
		}
		_, err := c.machine["db2"].running.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", To: "db1"})
		c.says(err, "db1 is out of service")
		if err := c.stop("db1"); err != nil { // it outlives the daemon
			t.Fatal(err)
		}
		c.start("db1")
		if err := c.stop("db2"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * takeover)
		c.want("up on db1", c.upOn("db1"), false)
		say("db1", "db1", false)
		c.await("db1 binds db epoch 3", 3*takeover)
	})
}

// Commands that stop a node use this to judge whether a peer would take over.
func TestOtherNodesSeeWhoIsIneligibleForAVRRPGroup(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.alter = func(node string, o *daemon.Options) {
			plain := daemon.Group{Name: "plain", Protection: arbiter.ProtectVRRP, Member: true, Priority: map[string]uint8{"db1": 100, "db2": 200}}
			if node == "db2" {
				plain.Fault = "its hook is missing"
			}
			o.Groups = append(o.Groups, plain)
		}
		c.held()
		time.Sleep(takeover)
		s := c.status("db1")
		c.want("db2", s.Nodes[1].Ineligible["plain"], "its hook is missing")
		c.want("members", strings.Join(s.Groups[1].Members, " "), "db2 db1")
	})
}

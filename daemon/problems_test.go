package daemon_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// wellFormed checks what holds of the problems in every status that a story asks for.
func (c *cluster) wellFormed(s api.Status) {
	c.t.Helper()
	for _, p := range s.Problems {
		if p.Code == "" || p.What == "" || strings.Contains(p.String(), "this node") {
			c.t.Errorf("%s has %#v", s.Node, p)
		}
	}
	// The list has each cause once: a fence that failed stands for the broken path to its target.
	listed := problem.Texts(s.Problems)
	for _, g := range s.Groups {
		if slices.ContainsFunc(s.Problems, func(p api.Problem) bool { return p.Code == problem.NotProvedOff && p.Node == g.Suspect }) {
			for _, why := range g.Unprotected {
				listed = append(listed, "group "+g.Name+" is unprotected: "+why)
			}
		}
	}
	for _, text := range s.Warnings {
		if !slices.Contains(listed, text) {
			c.t.Errorf("a warning of %s is none of its problems: %s", s.Node, text)
		}
	}
}

func TestAProblemKeepsItsCodeOnTheOtherNodeUntilItsDaemonEnds(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.alter = func(node string, o *daemon.Options) {
			if o.PublishEvery = ttl; node == "db2" {
				o.File = api.Configuration{File: "solevip.yaml", Refused: []string{"ttl: too short; write 1s"}}
			}
		}
		c.held()
		time.Sleep(2 * ttl)
		want := api.Problem{
			Code: problem.FileRefused, Node: "db2", ReportedBy: "db2", Remedy: "correct the configuration, then", Command: "solevip reload", RunOn: "db2",
			What: "db2 could not reload solevip.yaml, and still uses the previous configuration: ttl: too short; write 1s",
		}
		c.want("its own", slices.Contains(c.status("db2").Problems, want), true)
		c.want("published", slices.Contains(c.status("db1").Nodes[1].Findings.Problems, want), true)

		c.kill("db2")
		c.machine["db2"].boot++
		c.alter = nil // the next boot publishes nothing, so the former one's findings stay in the ledger
		c.start("db2")
		time.Sleep(3 * takeover)
		db2 := c.status("db1").Nodes[1]
		if db2.Silent || db2.Findings != nil || c.ledger.record().Findings["db2"] == "" {
			t.Errorf("after a boot: %+v", db2)
		}
	})
}

// problemOf is the problem with a code that a node's status lists, or zero.
func (c *cluster) problemOf(node string, code api.Code) api.Problem {
	for _, p := range c.status(node).Problems {
		if p.Code == code {
			return p
		}
	}
	return api.Problem{}
}

func TestEveryNodeSoonKnowsWhatAMemberFoundOfAFenceDevice(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		says := func(identity string) { c.machine["db1"].bmc.set(func(b *bmc) { b.says = identity }) }
		test := func() {
			if _, err := c.machine["db2"].running.FenceTest(t.Context(), api.FenceTestRequest{Node: "db1", Operator: "ann"}); err != nil {
				t.Fatal(err)
			}
		}
		says("uuid-1")
		defer c.publishingWithArbiter()()
		time.Sleep(3 * ttl)
		c.want("who asks for a test", c.problemOf("arb", problem.FenceUnverified).ReportedBy, "db2")
		test()
		time.Sleep(2 * ttl)
		c.want("after the test", c.problemOf("arb", problem.FenceUnverified), api.Problem{})

		// A result that waited for the next regular publication would be late in one of these rounds.
		for range 3 {
			says("uuid-2")
			test()
			time.Sleep(ttl / 2)
			c.want("verdict", c.status("arb").Groups[0].Verdict.Cause.Code, problem.FencePathBroken)
			c.says(c.problemOf("arb", problem.FencePathBroken), "no fence device of db1 works (bmc db1: ")
			says("uuid-1")
			test()
			time.Sleep(ttl / 2)
			c.want("verdict", c.status("arb").Groups[0].Verdict.State, api.StateReady)
		}
	})
}

func TestAMemberThatLacksAnAddressIsNoSuccessor(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.publishing()
		c.alter = func(_ string, o *daemon.Options) {
			o.PublishEvery, o.Groups[0].Unique = ttl, []string{"10.0.0.100", "10.0.0.101"}
		}
		verdicts := func(want string) {
			t.Helper()
			time.Sleep(3 * ttl)
			for _, node := range []string{"db1", "db2"} {
				c.want(node, c.status(node).Groups[0].Headline(), want)
			}
		}
		c.replace("db1")
		verdicts("! db is up on db1; no failover is possible: the configuration of db2 is missing the VIP 10.0.0.101")
		c.replace("db2")
		verdicts("✓ db is up on db1; db2 can take over")

		c.alter = func(_ string, o *daemon.Options) { o.PublishEvery = ttl } // the address is removed again
		c.replace("db2")
		c.replace("db1")
		verdicts("✓ db is up on db1; db2 can take over")
	})
}

func TestNobodyAsksToTestTheDeviceOfANodeThatIsOff(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.machine["db1"].bmc.set(func(b *bmc) { b.says = "uuid-1" })
		c.held()
		time.Sleep(ttl)
		c.want("while it runs", c.problemOf("db2", problem.FenceUnverified).Node, "db1")
		c.kill("db1")
		time.Sleep(3 * takeover)
		c.want("after its fence", c.problemOf("db2", problem.FenceUnverified), api.Problem{})
	})
}

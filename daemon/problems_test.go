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
			Code: problem.FileRefused, Node: "db2", ReportedBy: "db2", Remedy: "correct it, then", Command: "solevip reload", RunOn: "db2",
			What: "on db2, solevip.yaml is not in force as it is now, but as it was before: ttl: too short; write 1s",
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

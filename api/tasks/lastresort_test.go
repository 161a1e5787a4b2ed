package tasks

import (
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestAcceptLossIsNamedLastAndOnlyWithoutAnotherCopy(t *testing.T) {
	gone := api.Problem{Code: problem.DatabasePrimaryGone, Group: "a", What: "db1 is gone", Remedy: "db accept-loss"}
	for name, row := range map[string]struct {
		change func(*api.Group)
		named  bool
	}{
		"it can't start":       {func(*api.Group) {}, true},
		"its machine is gone":  {func(g *api.Group) { g.Database.NoWrites = gone }, true},
		"the verdict names it": {func(g *api.Group) { g.Database.NoWrites, g.Verdict.Cause = gone, gone }, true},
		"it only restarts":     {func(g *api.Group) { g.Verdict.Passing = true }, false},
		"a complete standby":   {func(g *api.Group) { g.Database.Nodes[1].Complete = true }, false},
		"it was stopped":       {func(g *api.Group) { g.Database.Nodes[0].State = api.DatabaseStopped }, false},
		"the server runs":      {func(g *api.Group) { g.Database.Nodes[0].State = api.DatabaseReadOnly }, false},
	} {
		s := cluster()
		judge(&s, 0, api.StateDown, promoteFails("a", "db1", "the server exited"))
		s.Groups[0].Database = &api.Database{
			Primary: "db1", Nodes: []api.DatabaseNode{{Node: "db1", State: api.DatabaseDown}, {Node: "db2", Up: true}},
		}
		row.change(&s.Groups[0])
		all := Complete(s)
		at := slices.IndexFunc(all, func(p api.Problem) bool { return strings.Contains(p.Remedy, "accept-loss") })
		if row.named && at != len(all)-1 || !row.named && at >= 0 {
			t.Errorf("%s: %q", name, problem.Texts(all))
		}
	}
}

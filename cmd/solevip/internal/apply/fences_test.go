package apply

import (
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestWhichFenceDevicesAreTested(t *testing.T) {
	asks := func(command string) func(*api.Status) {
		return func(s *api.Status) {
			s.Problems = []api.Problem{
				{Code: problem.FenceUnverified, Node: "db2", Device: "ipmi", Command: command, RunOn: "db1"},
			}
		}
	}
	fails := func(s *api.Status) { s.Nodes[1].FencePathOK = new(false) }
	for name, row := range map[string]struct {
		report          func(*api.Status) // db1's, about db2
		started, tested bool
	}{
		"an unverified device":            {asks("solevip fence test db2"), false, true},
		"only a power cut would verify":   {asks("solevip fence test db2 --shoot"), true, false},
		"a new member's device fails":     {fails, true, true},
		"a running member's device fails": {fails, false, false},
	} {
		c := healthyCluster(t)
		row.report(c.nodes[0].status)
		var started []*node
		if row.started {
			started = c.nodes[1:2]
		}
		if tests := c.findFenceTests(started); (tests["db2"] == c.nodes[0]) != row.tested || len(tests) > 1 {
			t.Errorf("%s: got %v", name, tests)
		}
	}
}

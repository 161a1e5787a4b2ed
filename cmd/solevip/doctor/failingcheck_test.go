package doctor

import (
	"slices"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestAFailingCheckIsAProblemOnEveryNode(t *testing.T) {
	failing := problem.NewCheckFailing("web", "db2", "nginx", "refused")
	for name, v := range map[string]api.Verdict{
		"on the backup":     {State: api.StateNoFailover, UpOn: "db1", Cause: failing},
		"on the holder":     {State: api.StateNoFailover, UpOn: "db2", Cause: failing},
		"on a third member": {State: api.StateReady, UpOn: "db1", Successor: "db3"},
	} {
		s := api.Status{Node: "arb", Quorum: true, Problems: []api.Problem{failing}}
		s.Groups = []api.Group{{Name: "web", Verdict: v}}
		found := slices.DeleteFunc(Cluster(s, "", nil, nil), func(f Finding) bool { return f.Code != failing.Code })
		if len(found) != 1 || found[0].Level != Problem {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

package page

import (
	"slices"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestAPrimaryThatIsBackNamesTheCommandBesideABrokenFencePath(t *testing.T) {
	const confirm = "solevip fence confirm db1"
	for _, pathOK := range []bool{true, false} {
		s := api.Status{
			Node: "db2", Quorum: true, Nodes: []api.Machine{{Name: "db1", FencePathOK: &pathOK}, {Name: "db2"}},
			Groups: []api.Group{{Name: "orders", Protection: "fence", Suspect: "db1", Blocked: "db1 is back: " + confirm, Database: &api.Database{}}},
		}
		s.Groups[0].Verdict = down(api.Problem{Code: problem.PrimaryStranded, Node: "db1", What: "db1 is back", Remedy: "if no other copy runs", Command: confirm})
		if got := Summarize(completed(s), three).Todo; !slices.ContainsFunc(got, func(x Task) bool { return x.Command == confirm }) {
			t.Errorf("fence path works: %v; the tasks are %v", pathOK, got)
		}
	}
}

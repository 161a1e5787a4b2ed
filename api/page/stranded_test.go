package page

import (
	"slices"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestAWriterThatIsBackNamesTheCommandBesideABrokenFencePath(t *testing.T) {
	const confirm = "solevip fence confirm db1"
	for _, pathOK := range []bool{true, false} {
		s := api.Status{
			Node: "db2", Quorum: true, Nodes: []api.Machine{{Name: "db1", FencePathOK: &pathOK}, {Name: "db2"}},
			Groups: []api.Group{{Name: "orders", Protection: "fence", Suspect: "db1", Blocked: "db1 is back: " + confirm, Database: &api.Database{}}},
		}
		s.Warnings = s.Dangers()
		if got := tasks(s); !slices.ContainsFunc(got, func(x task) bool { return x.Command == confirm }) {
			t.Errorf("fence path works: %v; the tasks are %q", pathOK, got)
		}
	}
}

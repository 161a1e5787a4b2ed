package doctor

import (
	"slices"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestDatabaseProblemsAreFindings(t *testing.T) {
	server := &api.DatabaseServer{Problems: []api.DatabaseProblem{{Text: "no drop-in", Remedy: "solevip db init", Breaks: true}, {Text: "disk"}}}
	got := Daemon(api.Status{Groups: []api.Group{{Name: "web"}, {Name: "orders", Database: &api.Database{Server: server}}}}, "", nil)
	for _, want := range []Finding{{Problem, "database of orders", "no drop-in", "solevip db init"}, {Warning, "database of orders", "disk", ""}} {
		if !slices.Contains(got, want) {
			t.Errorf("%v lacks %v", got, want)
		}
	}
}

package doctor

import (
	"slices"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestDatabaseProblemsAreFindings(t *testing.T) {
	server := &api.DatabaseServer{Problems: []api.DatabaseProblem{{Text: "no drop-in", Remedy: "solevip db init", Breaks: true}, {Text: "disk"}}}
	got := Daemon(api.Status{Groups: []api.Group{{Name: "web"}, {Name: "orders", Database: &api.Database{Server: server}}}}, "", nil)
	for _, want := range []Finding{
		fault(Problem, problem.Other, "database of orders", "no drop-in", "solevip db init"), fault(Warning, problem.Other, "database of orders", "disk", ""),
	} {
		if !slices.Contains(got, want) {
			t.Errorf("%v lacks %v", got, want)
		}
	}
}

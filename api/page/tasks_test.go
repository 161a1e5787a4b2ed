package page

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestATaskOfAnotherNodeNamesItOnce(t *testing.T) {
	for _, p := range []api.Problem{
		problem.Failure{Step: problem.StepStart}.On("files", "db2"),
		problem.Failure{Step: problem.StepStop}.On("files", "db2"),
		{Code: problem.FileRefused, Node: "db2", What: "on db2, the file is not in force"},
		{Code: problem.PathExposed, Node: "db2", What: "all may change the file"},
	} {
		p.ReportedBy, p.Remedy = "db2", ""
		if got := tasksOf(api.Status{Node: "arb", Problems: []api.Problem{p}})[0].Text; strings.Count(got, "db2") != 1 {
			t.Error(got)
		}
	}
}

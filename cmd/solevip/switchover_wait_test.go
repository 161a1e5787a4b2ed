package main

import (
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestOnlyTheComparisonOfTheTargetIsShownAsAWait(t *testing.T) {
	s := api.Status{Groups: []api.Group{{Name: "orders", Candidates: []api.Candidate{
		{Node: "db2", HandoverObstacle: api.Problem{Code: problem.Behind, What: "db2 lags"}},
		{Node: "db3", HandoverObstacle: api.Problem{Code: problem.BeingVerified, What: "db3 is being compared"}},
	}}}}
	for target, want := range map[string]string{"db2": "", "db3": "db3 is being compared"} {
		if got := findComparisonWait(s, func(_ api.Group, to string) bool { return to == target }); got != want {
			t.Errorf("a move to %s shows %q", target, got)
		}
	}
}

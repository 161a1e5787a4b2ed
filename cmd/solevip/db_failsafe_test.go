package main

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/internal/problem"
)

func TestASuccessorDoesNotGuessWhetherTheHolderWrites(t *testing.T) {
	g := api.Group{
		Name: "orders", Holder: "db1", Held: true, Failsafe: true,
		Verdict: api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: verdict.HeldWithoutLedger("db1")},
		Database: &api.Database{
			Primary: "db1", Standby: "db2", NoWrites: api.Problem{Code: problem.DatabaseUnreported}, Nodes: []api.DatabaseNode{{Node: "db1", Unknown: true}},
		},
	}
	var out strings.Builder
	printDatabase(&out, api.Status{Node: "db2"}, g)
	got := out.String() + g.Data()
	if !strings.HasPrefix(got, "! orders is up on db1; no failover is possible: db1 has no quorum, and keeps serving in failsafe mode") || strings.Contains(got, "writes") || strings.Contains(got, "last") {
		t.Error(got)
	}
}

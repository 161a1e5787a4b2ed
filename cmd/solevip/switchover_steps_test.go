package main

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestAMovePrintsEachStepOnceAndInOrder(t *testing.T) {
	files := func() api.Group {
		g := api.Group{Holder: "db1", Epoch: 1, Evidence: "released", Services: []api.Service{{Kind: "mount", Name: "/srv"}, {Kind: "unit", Name: "nfs"}}}
		for i := range g.Services {
			g.Services[i].Members = []api.ServiceMember{{Node: "db1", State: api.ServiceRunning}, {Node: "db2", State: api.ServiceStopped, Note: "old"}}
		}
		return g
	}
	var out strings.Builder
	steps, g := moveSteps{w: &out, before: files(), printed: map[string]bool{}}, files()
	srv, nfs := g.Services[0].Members, g.Services[1].Members
	prints := func(want string) {
		t.Helper()
		out.Reset()
		if steps.see(g); out.String() != want {
			t.Errorf("printed %q, want %q", out.String(), want)
		}
	}
	prints("")
	nfs[0].Action = "stopping"
	prints("stopping nfs on db1\n")
	g.Holder, g.Epoch, srv[1].Action = "db2", 2, "starting" // the report of db1 is late
	prints("unmounting /srv on db1\nmounting /srv on db2\n")
	srv[0].Note, nfs[1].State = "ended rsync", api.ServiceRunning
	prints("/srv on db1: ended rsync\nstarting nfs on db2\n")
	prints("")
	g.Suspect, g.Verdict.Cause = "db1", api.Problem{Code: problem.UnderWay, What: "db2 is fencing db1"}
	prints("")
	g.Verdict.Cause = api.Problem{Code: problem.Maintenance, What: "a maintenance is on"}
	prints("waiting: a maintenance is on\n")
}

package page

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestWithoutTextHidesWhatProgramsPrinted(t *testing.T) {
	const output = "password=hunter2"
	failed := api.Problem{Code: problem.Other, Node: "db1", What: output, Remedy: output, Command: output}
	s := crashed()
	s.Problems, s.Warnings = []api.Problem{failed}, []string{output}
	s.Nodes[0].Ineligible = map[string]string{"orders": output}
	cause := problem.NewFenceCause(1, "script /etc/pdu", problem.FenceProgramFailed, output)
	s.Fences = []api.Fence{{Target: "db1", Detail: output, Reason: output, Causes: problem.ListFenceCauses(cause)}}
	s.History = []api.Change{{Groups: []string{"orders"}, Why: output, Failure: output}}
	g := &s.Groups[0]
	g.Reason, g.Blocked, g.Verdict = output, output, api.Verdict{State: api.StateDown, Cause: failed}
	g.Checks = []api.Check{{Name: "alive", State: "bad", Reason: output}}
	g.Services = []api.Service{{Name: "web", Members: []api.ServiceMember{{Node: "db1", LastError: output}}}}

	whole, public := Handler("db2", &node{status: s}), Handler("db2", WithoutText(&node{status: s}))
	for _, path := range []string{"/", "/v1/status"} {
		w := ask(t, public, http.MethodGet, path)
		if w.Code != http.StatusOK || strings.Contains(w.Body.String(), output) {
			t.Errorf("%s: status %d:\n%s", path, w.Code, w.Body)
		}
		if w := ask(t, whole, http.MethodGet, path); !strings.Contains(w.Body.String(), output) {
			t.Errorf("%s lacks the output for those who may read it", path)
		}
	}

	var got api.Status
	if err := json.Unmarshal(ask(t, public, http.MethodGet, "/v1/status").Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	if seen := got.Groups[0]; seen.Name != g.Name || seen.Holder != g.Holder || seen.Verdict.State != api.StateDown ||
		got.Problems[0].Code != failed.Code || got.Problems[0].Node != "db1" ||
		got.Nodes[0].Ineligible["orders"] == "" {
		t.Errorf("a monitoring script can't use this status: %+v", got)
	}
	if seen := got.Fences[0].Causes.First(); seen.Code != cause.Code || seen.Device != cause.Device {
		t.Errorf("the cause of the failed fence is %+v", seen)
	}
}

package page

import (
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestALockedMachineIsNotShownAsFenceable(t *testing.T) {
	member := func(name string) api.Machine { return api.Machine{Name: name, Role: "member", FencePathOK: new(true)} }
	s := api.Status{Quorum: true, Groups: []api.Group{{Protection: "fence"}}, Nodes: []api.Machine{member("db1"), member("db2")}}
	if a, _ := fencing(s); a.mark != yes {
		t.Fatalf("without a lock: %+v", a)
	}
	s.Problems = []api.Problem{{Code: problem.FenceLocked, Node: "db1"}}
	if a, _ := fencing(s); a.mark != todo || a.Text != "db1 can't be fenced while locked" {
		t.Errorf("with a lock: %+v", a)
	}
}

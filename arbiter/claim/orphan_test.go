package claim_test

import (
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

// A node closes its own fences that it doesn't go on with, no others, and doesn't ask twice for one.
func TestForgottenFencesAreClosed(t *testing.T) {
	us := arbiter.Boot{Node: "a", Kernel: "k", Incarnation: "i"}
	b, c, d := arbiter.Boot{Node: "b"}, arbiter.Boot{Node: "c"}, arbiter.Boot{Node: "d"}
	s := claim.NewSession(us, "", ttl, margin)
	s.Step(0, claim.Seen{Record: arbiter.Record{
		Version: arbiter.Version, Index: 1, Nodes: map[string]arbiter.Node{"a": {Boot: us, Renewals: 1}},
		Fences: []arbiter.Fence{
			{Target: d, By: us, State: arbiter.FenceFailed, Group: "g"},
			{Target: b, By: us, State: arbiter.FenceOpen, Group: "g", Epoch: 3},
			{Target: c, By: us, State: arbiter.FenceOpen, Operator: "ann"},
			{Target: d, By: b, State: arbiter.FenceOpen, Group: "g"},
		},
	}})
	all := func(arbiter.Fence) bool { return true }
	onlyOrders := func(f arbiter.Fence) bool { return f.Group == "" }
	if got := s.Forgotten(0, all); len(got) != 0 {
		t.Errorf("closes what is pursued: %v", got)
	}
	if got := s.Forgotten(0, onlyOrders); len(got) != 1 || got[0].Target != b || got[0].Epoch != 3 {
		t.Errorf("closes %v, not the fence of b", got)
	}
	if got := s.Forgotten(claim.RenewInterval(ttl)/2, onlyOrders); len(got) != 0 {
		t.Errorf("asks again before there can be an answer: %v", got)
	}
	if got := s.Forgotten(claim.RenewInterval(ttl), onlyOrders); len(got) != 1 {
		t.Errorf("gives up: %v", got)
	}
}

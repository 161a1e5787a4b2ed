package daemon

import (
	"context"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

func TestAListedStandbyStaysASuccessorDuringARename(t *testing.T) {
	g := Group{Name: "new", Member: true, Protection: arbiter.ProtectFence, Priority: map[string]uint8{"a": 1, "b": 1, "c": 1, "d": 1}, Async: []string{"c", "d"}}
	o := &Options{Node: "a", Groups: []Group{g}}
	o.AskSuccessor = func(context.Context, string, claim.PromiseRequest) (claim.Promise, error) {
		return claim.Promise{}, nil
	}
	groups, addresses := newGroupTable(nil), arbiter.Addresses("192.0.2.10")
	groups.byName[g.Name] = &group{o: g, config: claim.Config{Addresses: addresses, Shared: &claim.Shared{}}}
	r := arbiter.Record{Index: 1, Version: arbiter.Version, Groups: map[string]arbiter.Group{
		"old": {Epoch: 1, Holder: arbiter.Boot{Node: "a"}, Addresses: addresses, Data: arbiter.Data{Primary: "a", Standby: "c"}},
	}}
	if got := successorsOf(o, groups, r); got != "b c" {
		t.Errorf("the heirs are %q", got)
	}
}

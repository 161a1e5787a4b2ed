package fencing

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup/startuptest"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/fence"
)

func cluster(device config.Device) (c config.Config) {
	c.Cluster.Nodes = []config.Node{{Name: "a"}, {Name: "b"}, {Name: "arb", Role: config.Arbiter}}
	for _, node := range []string{"a", "b"} {
		c.Fencing = append(c.Fencing, config.Fencing{
			Node: node, Timeout: time.Minute, VerifyTimeout: time.Second, Levels: [][]config.Device{{device}},
		})
	}
	return c
}

func TestOnlyOtherMembersHaveAPlanForANode(t *testing.T) {
	conf := cluster(config.Device{Script: &config.Script{Path: "/bin/true", Timeout: time.Second}})
	for node, want := range map[string][]string{"a": {"b"}, "b": {"a"}, "arb": nil} {
		plans, err := Plans(t.Context(), startup.Offline(conf, node, app.Paths{}), NewAgents())
		if got := slices.Sorted(maps.Keys(plans)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s may fence %v, want %v: %v", node, got, want, err)
		}
	}
}

func TestADeviceThatCannotBeBuiltProvesNothing(t *testing.T) {
	conf := cluster(config.Device{Agent: &config.Agent{Name: "fence_not_installed", Timeout: time.Second}})
	if _, err := Plans(t.Context(), startup.Offline(conf, "a", app.Paths{}), NewAgents()); err == nil {
		t.Error("a first start goes on without the device")
	}
	env := startuptest.RolledBack(t, `
cluster: {nodes: {a: {}, b: {}}}
groups:
  web: {protection: vrrp, instances: [{interface: lo, vrid: 1, addresses: [192.0.2.10/24]}]}
`, "a")
	env.Conf = conf
	plans, err := Plans(t.Context(), env, NewAgents())
	if err != nil {
		t.Fatal(err)
	}
	if got := fence.Check(t.Context(), plans["b"], fence.Shot{Target: "b", Node: "a"}); len(got) != 1 || got[0].Ready() {
		t.Errorf("after a rollback the plan has %+v, want one device that fails", got)
	}
}

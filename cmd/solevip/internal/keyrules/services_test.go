package keyrules

import (
	"fmt"
	"testing"

	"github.com/solevip/solevip/config"
)

// withServices adds the groups a and b to the example.
func withServices(t *testing.T, a, b string) config.Config {
	t.Helper()
	c, err := config.Parse("c.yaml", fmt.Appendf(nil, `%s
  a: {instances: [{interface: eth0, vrid: 1, addresses: [10.0.0.101/24]}], services: [%s]}
  b: {instances: [{interface: eth0, vrid: 2, addresses: [10.0.0.102/24]}], services: [%s]}
`, config.Example, a, b), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNodesCompareTheOrderOfServicesButNotTheSpelling(t *testing.T) {
	was := Shared(withServices(t, "unit: x, agent: Dummy", ""))
	if _, has := was["groups.b.services"]; has {
		t.Error("a group without services has a key that older releases lack")
	}
	for items, same := range map[string]bool{
		"unit: x.service, agent: 'ocf:heartbeat:Dummy', addresses": true,
		"agent: Dummy, unit: x":            false,
		"unit: x, addresses, agent: Dummy": false,
	} {
		if got := Shared(withServices(t, items, ""))["groups.a.services"] == was["groups.a.services"]; got != same {
			t.Errorf("%s: same is %t", items, got)
		}
	}
}

func TestAReloadMovesNoItemToAnotherGroup(t *testing.T) {
	const items = "unit: x, mount: {device: LABEL=d, path: /srv/d}, agent: {name: LVM-activate, options: {vgname: san}}, agent: {name: nginx, id: web}"
	current := withServices(t, items, "")
	if got := RestartOnly("c.yaml", current, current, "db1", nil); len(got) > 0 {
		t.Errorf("without a change: %v", got)
	}
	for inB, refusals := range map[string]int{
		items: 4,
		"mount: {device: /dev/disk/by-label/d, path: /srv/other}":        1,
		"unit: y, agent: {name: LVM-activate, options: {vgname: other}}": 0,
	} {
		if got := RestartOnly("c.yaml", current, withServices(t, "", inB), "db1", nil); len(got) != refusals {
			t.Errorf("%s: want %d refusals, got: %v", inB, refusals, got)
		}
	}
}

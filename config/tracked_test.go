package config

import (
	"fmt"
	"testing"
)

func TestTrackedLinks(t *testing.T) {
	const file = `
cluster: {nodes: {a: {}, b: {}}}
groups:
  web:
    protection: vrrp
    instances: [{interface: eth0, vrid: 1, %s}]
  other:
    protection: vrrp
    instances: [{interface: eth7, vrid: 7, virtual_mac: true, addresses: [10.7.0.1]}]
`
	for _, row := range []struct{ name, keys, want string }{
		{"one interface for all", "addresses: [10.0.0.1, {address: 10.0.0.2, interface: eth0}]", "[{eth0 true}]"},
		{"each interface once", "addresses: [{address: 10.0.0.1, interface: eth1}, {address: 10.0.0.2, interface: eth1}]", "[{eth0 true} {eth1 false}]"},
		{"an excluded address, on this node's interface", "addresses: [10.0.0.1], excluded: [{address: 10.0.0.2, interface: {a: eth1, b: eth2}}]", "[{eth0 true} {eth1 false}]"},
		{"an address opts out", "addresses: [{address: 10.0.0.1, interface: eth1, track_interface: false}]", "[{eth0 true}]"},
		{"an instance opts out for its addresses", "track_interface: false, addresses: [10.0.0.1, {address: 10.0.0.2, interface: eth1}]", "[]"},
		{"an address opts in again", "track_interface: false, addresses: [10.0.0.1, {address: 10.0.0.2, interface: eth1, track_interface: true}]", "[{eth1 false}]"},
		{"an address that isn't bound has no interface", "track_interface: false, addresses: [{address: 10.0.0.1, bind: false, track_interface: true}]", "[]"},
		{"a virtual MAC is down on a backup", "virtual_mac: true, addresses: [10.0.0.1]", "[{eth0 true}]"},
		{"so is that of another group", "addresses: [{address: 10.0.0.1, interface: vrrp.7}]", "[{eth0 true} {eth7 false}]"},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := parse(t, fmt.Sprintf(file, row.keys))
			g, _ := c.Group("web")
			if got := fmt.Sprint(c.TrackedLinks(g, "a")); got != row.want {
				t.Errorf("%s, want %s", got, row.want)
			}
		})
	}
}

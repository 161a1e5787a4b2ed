package keepalived

import (
	"strings"
	"testing"
)

// TestNodesThatDiffer: what keepalived has for each node and solevip's file once is right for both, or told.
func TestNodesThatDiffer(t *testing.T) {
	const check = "vrrp_script c {\nscript /bin/true\nweight 2\n}\n"
	const tracked = "\ntrack_script {\nc\n}"
	for _, x := range []struct {
		name     string
		one, two string
		file     string // has this
		not      string // and doesn't have that
		told     string
	}{
		{"a delay of the second", vi("A", "eth0", "1", "192.0.2.1", ""), vi("A", "eth0", "1", "192.0.2.1", "preempt_delay 60"), "preempt_delay: {one: 0s, two: 1m0s}", "", "mapped: preempt_delay"},
		{"the lowest priority never preempts", vi("A", "eth0", "1", "192.0.2.1", "priority 90"), vi("A", "eth0", "1", "192.0.2.1", "preempt_delay 60"), "preempt_delay: 1m0s", "", ""},
		{"unless a weight lowers the other", check + vi("A", "eth0", "1", "192.0.2.1", "priority 99"+tracked),
			check + vi("A", "eth0", "1", "192.0.2.1", "preempt_delay 60"+tracked), "preempt_delay: {one: 0s, two: 1m0s}", "", ""},
		{"the advice keeps the other's delay", vi("A", "eth0", "1", "192.0.2.1", "preempt_delay 5"), vi("A", "eth0", "1", "192.0.2.1", "preempt_delay 10s"),
			"preempt_delay: {one: 5s, two: 0s}", "", "solevip.yaml: preempt_delay: {one: 5s, two: 10s}\n"},
		{"what the second has alone", vi("A", "eth0", "1", "192.0.2.1", ""),
			vi("A", "eth0", "1", "192.0.2.1", "use_vmac\nno_accept\ndont_track_primary\ngarp_master_refresh 9\nvirtual_routes {\n10.0.0.0/8 via 192.0.2.9\n}"), "", "",
			"no_accept, use_vmac, dont_track_primary, virtual_routes, virtual_rules, garp_master_*"},
		{"one interface each", vi("A", "eth0", "1", "192.0.2.1 dev eth1", ""), vi("A", "eth0", "1", "192.0.2.1 dev ens4", ""), "interface: {one: eth1, two: ens4}", "", ""},
		{"a weight moves the group, though one says nopreempt", check + vi("A", "eth0", "1", "192.0.2.1", "nopreempt"+tracked),
			check + vi("A", "eth0", "1", "192.0.2.1", tracked), "preempt: true", "", "weights could move nothing"},
		{"nopreempt beside MASTER has no effect", vi("A", "eth0", "1", "192.0.2.1", "state MASTER\npriority 101\nnopreempt"),
			vi("A", "eth0", "1", "192.0.2.1", ""), "preempt: true", "", "ignores nopreempt beside state MASTER"},
		{"and the other's has none at the lower priority", vi("A", "eth0", "1", "192.0.2.1", "state MASTER\npriority 100\nnopreempt"),
			vi("A", "eth0", "1", "192.0.2.1", "priority 90\nnopreempt"), "preempt: true", "", "two.conf:1: changed: nopreempt: A: has no effect"},
		{"but it counts at the higher", vi("A", "eth0", "1", "192.0.2.1", "state MASTER\npriority 90\nnopreempt"),
			vi("A", "eth0", "1", "192.0.2.1", "priority 100\nnopreempt"), "", "preempt: true", ""},
		{"a list without peers is multicast", vi("A", "eth0", "1", "192.0.2.1", "unicast_src_ip 192.0.2.8\nunicast_peer {\n}"),
			vi("A", "eth0", "1", "192.0.2.1", "unicast_src_ip 192.0.2.9\nunicast_peer {\n}"), "source: {one: 192.0.2.8, two: 192.0.2.9}", "unicast", "no usable peer"},
		{"each lists all", vi("A", "eth0", "1", "192.0.2.1", "unicast_peer {\n192.0.2.8\n192.0.2.9\n}"),
			vi("A", "eth0", "1", "192.0.2.1", "unicast_peer {\n192.0.2.8\n192.0.2.9\n}"), "unicast_peers: [192.0.2.8, 192.0.2.9]", "unicast_addresses", "whose address is which"},
		{"vrrp_strict sends no password", "vrrp_strict\n" + vi("A", "eth0", "1", "192.0.2.1", "authentication {\nauth_type PASS\nauth_pass 1111\n}"),
			"global_defs {\nvrrp_strict\n}\n" + vi("A", "eth0", "1", "192.0.2.1", "authentication {\nauth_type PASS\nauth_pass 1111\n}"), "", "auth:", "vrrp_strict has no authentication"},
		{"a network of its own", vi("A", "eth0", "1", "192.0.2.1/24", ""), vi("A", "eth0", "1", "192.0.2.1/24", ""), "keep_prefix: true", "", ""},
	} {
		t.Run(x.name, func(t *testing.T) {
			res, err := Import([]Source{{Path: "one.conf"}, {Path: "two.conf"}}, memory(map[string]string{"one.conf": x.one, "two.conf": x.two}))
			if err != nil {
				t.Fatal(err)
			}
			file, told := string(res.File), report(res)
			sound(t, file)
			if strings.Contains(told, "Remove preempt: true") && !strings.Contains(file, "preempt: true") {
				t.Error("the report names a line that the file doesn't have")
			}
			if !strings.Contains(file, x.file) || x.not != "" && strings.Contains(file, x.not) || !strings.Contains(told, x.told) {
				t.Errorf("%s\n%s", file, told)
			}
		})
	}
}

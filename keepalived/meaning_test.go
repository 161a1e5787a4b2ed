package keepalived

import (
	"strings"
	"testing"
	"unicode/utf16"
)

// TestMeaning holds the importer to what keepalived 2.2.7 does with the same lines, tried beside it.
func TestMeaning(t *testing.T) {
	script := func(line string) string {
		return "vrrp_script c {\n" + line + "\n}\n" + vi("A", "eth0", "1", "192.0.2.1", "track_script {\nc\n}")
	}
	process := func(lines string) string {
		return "vrrp_track_process p {\n" + lines + "\n}\n" + vi("A", "eth0", "1", "192.0.2.1", "track_process {\np\n}")
	}
	for _, x := range []struct {
		name, conf string
		file       string // has this
		told       string
	}{
		{"an ampersand is a character", script(`script "/usr/bin/curl -sf http://127.0.0.1/?a=1&b=2"`), `script: {path: "/usr/bin/curl", args: ["-sf", "http://127.0.0.1/?a=1&b=2"]}`, "mapped: script"},
		{"quotes in quotes", script(`script "/x 'a b' \"c d\""`), `{path: "/x", args: ["a b", "c d"]}`, "2.3.2"},
		{"arguments outside of the quotes", script(`script /x --fast 3`), `script: {path: "/x"}`, `without "--fast 3"`},
		{"a pipe is an argument", script(`script "/x | grep y"`), `args: ["|", "grep", "y"]`, "there is no shell"},
		{"a shell that is named", script(`script "/bin/sh -c 'a && b'"`), `{path: "/bin/sh", args: ["-c", "a && b"]}`, "mapped: script"},
		{"a program that is searched for", script(`script "pidof -x run.sh"`), `{path: "/usr/bin/env", args: ["pidof", "-x", "run.sh"]}`, ""},
		{"a file that must be there", script(`script "</run/ready"`), `{path: /bin/sh, args: [-c, "</run/ready"]}`, ""},
		{"an apostrophe before a comment", vi("Bob's", "eth0", "1", "192.0.2.1", "priority 7 # isn't it"), "priority: {x: 7}", ""},
		{"a process is all or nothing", process("process nginx"), "process: {name: \"nginx\", least: 1}\n        interval: 1s\n        rise: 1\n        fall: 1\n", ""},
		{"so many processes", process("process nginx\nquorum 2\nquorum_max 5\nterminate_delay 3"), "least: 2, most: 5}\n        interval: 1s\n        rise: 1\n        fall: 4", ""},
		{"no process at all", process("process nginx\nquorum_max 0"), "process: {name: \"nginx\"}\n        interval: 1s\n        rise: 1\n        fall: 1\n        reverse: true", ""},
		{"a process by its path", process("process /usr/sbin/nginx\nfull_command"), `process: {command: ["/usr/sbin/nginx"], least: 1}`, ""},
		{"and by its parameters", process("process /usr/sbin/nginx -g x"), `process: {command: ["/usr/sbin/nginx", "-g", "x"], whole: true, least: 1}`, ""},
		{"a weight keeps the reverse of the definition", "vrrp_script c {\nscript /x\nweight 5 reverse\n}\n" + vi("A", "eth0", "1", "192.0.2.1", "track_script {\nc weight 9\n}"), "reverse: true\n        weight: -9", ""},
		{"one name for two kinds", "track_file c {\nfile /f\n}\n" + script("script /x") + "}", "", ""},
		{"one announcement", "global_defs {\nvrrp_min_garp\n}\n" + vi("A", "eth0", "1", "192.0.2.1", "garp_master_delay 9"), "announce: {repeat: 1, delay: 9s, refresh: 0s}", ""},
		{"the source must be there", vi("A", "eth0", "1", "192.0.2.1", "mcast_src_ip 192.0.2.9\ntrack_src_ip"), "interface: {name: eth0, address: 192.0.2.9}", "changed: track_src_ip"},
		{"the interface of an address is tracked", vi("A", "eth0", "1", "192.0.2.1 dev eth1", ""), "[{address: 192.0.2.1/32, interface: eth1}]", ""},
		{"unless it says no_track", vi("A", "eth0", "1", "192.0.2.1 no_track dev eth1", ""), "interface: eth1, track_interface: false}", "no_track is track_interface: false"},
		{"dont_track_primary is about the primary only", vi("A", "eth0", "1", "192.0.2.1 dev eth1\n192.0.2.2 dev eth0\n192.0.2.3 dev eth2 no_track", "dont_track_primary"),
			"[{address: 192.0.2.1/32, interface: eth1, track_interface: true}, 192.0.2.2/32, {address: 192.0.2.3/32, interface: eth2}]", ""},
		{"the delays of an address's interface", "interface_up_down_delays {\neth1 2 4\n}\n" + vi("A", "eth0", "1", "192.0.2.1 dev eth1", ""),
			"interface: {name: eth1}\n        interval: 200ms\n        rise: 21\n        fall: 11\n", ""},
		{"an address takes the weight from its interface", vi("A", "eth0", "1", "192.0.2.1 dev eth1", "track_interface {\neth1 weight -20\neth2\n}"),
			"fall: 1\n      - name: \"interface eth2\"", "ignores the weight"},
		{"but not with no_track", vi("A", "eth0", "1", "192.0.2.1 dev eth1 no_track", "track_interface {\neth1 weight -20\n}"), "weight: -20", ""},
		{"no address", "vrrp_instance A {\ninterface eth0\nvirtual_router_id 9\nnotify_master /up\n}", "addresses: [{address: 203.0.113.9, bind: false}]", "Write the address that your scripts move"},
		{"no address in version 3", vi("B", "eth0", "1", "192.0.2.1", "") + "vrrp_instance A {\nversion 3\ninterface eth0\nvirtual_router_id 9\n}", "", "left out, as by keepalived"},
		{"rules without a priority", "static_rules {\nfrom 10.0.0.1 table 9\n}\n" + vi("A", "eth0", "1", "192.0.2.1", "virtual_rules {\nfrom 192.0.2.1 table 5\nto 10.0.0.0/8 table 6\nfrom 2001:db8::1 table 7\n}"),
			"- {from: 192.0.2.1/32, table: 5, priority: 16383}\n          - {to: 10.0.0.0/8, table: 6, priority: 16382}\n          - {from: \"2001:db8::1/128\", table: 7, priority: 16384}", ""},
		{"several next hops", vi("A", "eth0", "1", "192.0.2.1", "virtual_routes {\n10.0.0.0/8 metric 5 nexthop via 192.0.2.7 weight 2 nexthop via 192.0.2.8 dev eth0\n10.9.0.0/16 via 192.0.2.7 or 192.0.2.8\n}"),
			"- {to: 10.0.0.0/8, next_hops: [{via: 192.0.2.7, weight: 2}, {via: 192.0.2.8, interface: eth0}], metric: 5, optional: true}\n          - {to: 10.9.0.0/16, next_hops: [{via: 192.0.2.7}, {via: 192.0.2.8}], optional: true}", ""},
		{"a mark before the text", "\xef\xbb\xbf" + vi("A", "eth0", "1", "192.0.2.1", ""), "vrid: 1", ""},
		{"UTF-16", utf16le(vi("A", "eth0", "1", "192.0.2.1", "")), "vrid: 1", ""},
	} {
		t.Run(x.name, func(t *testing.T) {
			o := memory(map[string]string{"x.conf": x.conf})
			res, err := Import([]Source{{Path: "x.conf"}}, o)
			if err != nil {
				t.Fatal(err, report(res))
			}
			sound(t, string(res.File))
			sound(t, raise(string(res.File)))
			if x.name == "a process is all or nothing" && strings.Contains(string(res.File), "weight:") {
				t.Error("it has a weight")
			}
			if !strings.Contains(string(res.File), x.file) || !strings.Contains(report(res), x.told) {
				t.Errorf("%s\n%s", res.File, report(res))
			}
		})
	}
}

func utf16le(s string) string {
	b := []byte("\xff\xfe")
	for _, u := range utf16.Encode([]rune(s)) {
		b = append(b, byte(u), byte(u>>8))
	}
	return string(b)
}

// TestIncludesAreTheRouters: an absolute path means the router's file, beside its configuration, and not this machine's.
func TestIncludesAreTheRouters(t *testing.T) {
	const conf = "include /etc/keepalived/conf.d/vip.conf\n"
	here := vi("HERE", "eth0", "1", "192.0.2.1", "")
	there := vi("THERE", "eth0", "2", "192.0.2.2", "script_user x\nnotify_master ${_PWD}/up")
	for _, x := range []struct {
		name, path string
		files      map[string]string
		has        string
		missing    bool
	}{
		{"a copy", "/r/lb1/keepalived.conf", map[string]string{"/r/lb1/conf.d/vip.conf": there}, "/etc/keepalived/conf.d/up", false},
		{"a copy with its whole path", "/r/lb1/etc/keepalived/keepalived.conf", map[string]string{"/r/lb1/etc/keepalived/conf.d/vip.conf": there}, "/etc/keepalived/conf.d/up", false},
		{"a copy without it", "/r/lb1/keepalived.conf", nil, "", true},
		{"this machine's own", "/etc/keepalived/keepalived.conf", nil, "vrid: 1", false},
	} {
		t.Run(x.name, func(t *testing.T) {
			files := map[string]string{"/etc/keepalived/conf.d/vip.conf": here, x.path: conf}
			for k, v := range x.files {
				files[k] = v
			}
			res, err := Import([]Source{{Path: x.path}}, memory(files))
			if x.missing {
				if len(res.Missing) != 1 || res.Missing[0] != "/r/lb1/conf.d/vip.conf" {
					t.Errorf("asked for %q", res.Missing)
				}
				return
			}
			if err != nil || len(res.Missing) > 0 || !strings.Contains(string(res.File), x.has) {
				t.Errorf("%v, asked for %q\n%s\n%s", err, res.Missing, res.File, report(res))
			}
		})
	}
}

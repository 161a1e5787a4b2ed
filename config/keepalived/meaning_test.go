package keepalived

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf16"
)

// TestMeaning holds the importer to what keepalived 2.2.7 does with the same lines, tried beside it.
func TestMeaning(t *testing.T) {
	script := func(line string) string {
		return "vrrp_script c {\n" + line + "\nuser root\n}\n" +
			vi("A", "eth0", "1", "192.0.2.1", "track_script {\nc\n}")
	}
	process := func(lines string) string {
		return "vrrp_track_process p {\n" + lines + "\n}\n" + vi("A", "eth0", "1", "192.0.2.1", "track_process {\np\n}")
	}
	server := func(head, checker string) string {
		return "virtual_server " + head + " 80 {\nprotocol TCP\nreal_server 10.0.0.5/24 80 {\n" + checker + "\n}\n}\n" + vi("A", "eth0", "1", "192.0.2.1", "")
	}
	password := func(kind string) string { return "authentication {\nauth_type " + kind + "\nauth_pass 1111\n}" }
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
		{"the source must be there", vi("A", "eth0", "1", "192.0.2.1", "mcast_src_ip 192.0.2.9\ntrack_src_ip"), "source: {x: 192.0.2.9}", "changed: track_src_ip"},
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
		{"the scope of an IPv6 address is its own", vi("A", "eth0", "1", "fe80::1 scope link\n2001:db8::1 scope host", ""), `["fe80::1/128", "2001:db8::1/128"]`, "2001:db8::1: A: the address is carried over without its scope"},
		{"only a lone IPv6 address is deprecated", vi("A", "eth0", "1", "fe80::1/64\nfe80::2\nfe80::3/64 preferred_lft 0\nfe80::4 preferred_lft forever", ""),
			`[{address: "fe80::1/64", preferred: true}, "fe80::2/128", "fe80::3/64", {address: "fe80::4/128", preferred: true}]`, ""},
		{"a preference that ends", vi("A", "eth0", "1", "fe80::1 preferred_lft 30", ""), "preferred: true", "without its preferred_lft"},
		{"a netmask is no length", vi("A", "eth0", "1", "192.0.2.1/255.255.255.0", ""), "addresses: [192.0.2.1/32]", "/32 is taken"},
		{"a zone is no part of an address", vi("A", "eth0", "1", "fe80::1\nfe80::2%eth0", ""), `addresses: ["fe80::1/128"]`, "is not an address"},
		{"one link-local address on two LANs", vi("A", "eth0", "1", "fe80::1", "") + vi("B", "eth1", "1", "fe80::1", ""), "eth1\n        vrid: 1\n        version: 3\n        advert_interval: 1s\n        addresses: [\"fe80::1/128\"]", ""},
		{"and on two links of one instance", vi("A", "eth0", "1", "192.0.2.1", "virtual_ipaddress_excluded {\nfe80::1 dev eth1\nfe80::1 dev eth2\n}"),
			`[{address: "fe80::1/128", interface: eth1}, {address: "fe80::1/128", interface: eth2}]`, ""},
		{"but once on a link", vi("A", "eth0", "1", "fe80::1", "") + vi("B", "eth1", "2", "fe80::2\nfe80::1 dev eth0", ""), `["fe80::2/128"]`, "the address is in A, too"},
		{"keepalived sends a global address first", vi("A", "eth0", "1", "2001:db8::1\nfe80::1", ""), `["fe80::1/128", "2001:db8::1/128"]` + "\n        link_local_first: false", ""},
		{"and no more than fit into a packet", vi("A", "eth0", "1", "~SEQ(N, 1, 90) fe80::${N}", ""), `excluded: ["fe80::90/128"]`, "holds 89 addresses"},
		{"and wants its own list back", vi("A", "eth0", "1", "192.0.2.1\n192.0.2.1", ""), "[192.0.2.1/32]", "keepalived discards them"},
		{"version 2 over IPv6", vi("A", "eth0", "1", "fe80::1", "version 2"), "version: 3", "write version 3 on all routers first"},
		{"an interval that is too long", vi("A", "eth0", "1", "192.0.2.1", "advert_int 300"), "advert_interval: 1s", "1 is taken"},
		{"PASS is in capitals", vi("A", "eth0", "1", "192.0.2.1", password("pass")), "", "these have none either"},
		{"and so is MASTER", vi("A", "eth0", "1", "192.0.2.1", "state master"), "priority: {x: 100}", ""},
		{"a file for each password", "vrrp_sync_group G {\ngroup {\nA\nB\n}\n}\n" + vi("A", "eth0", "1", "192.0.2.1", password("PASS")) + vi("B", "eth1", "1", "192.0.2.2", password("PASS")),
			"password_file: /etc/solevip/G-1-2.vrrp", ""},
		{"peers with a length", vi("A", "eth0", "1", "192.0.2.1", "unicast_src_ip 192.0.2.8/24\nunicast_peer {\n192.0.2.9/24\n}"), "unicast_addresses: {x: 192.0.2.8, peer1: 192.0.2.9}", ""},
		{"a router that lists only itself", vi("A", "eth0", "1", "192.0.2.1", "unicast_src_ip 192.0.2.8\nunicast_peer {\n192.0.2.8\n}"), "unicast_peers: [192.0.2.8]", ""},
		{"a name is no peer", vi("A", "eth0", "1", "192.0.2.1", "unicast_src_ip 192.0.2.8\nunicast_peer {\nlb2\n}"), "source: {x: 192.0.2.8}", "adverts are multicast, as keepalived's are"},
		{"no multicast instead", vi("B", "eth0", "2", "192.0.2.2", "") + vi("A", "eth0", "1", "192.0.2.1", "unicast_fault_no_peer"), "", "A: the virtual router is left out"},
		{"a hop limit from above", vi("A", "eth0", "1", "fe80::1", "unicast_peer {\n2001:db8::9 max_ttl 64\n}"), "unicast_ttl: 64", ""},
		{"nb_get_retry of a TCP check", server("192.0.2.1", "TCP_CHECK {\nnb_get_retry 3\n}"), "fall: 2", "dropped: nb_get_retry"},
		{"and of an HTTP check", server("192.0.2.1", "HTTP_GET {\nnb_get_retry 3\nurl {\npath /\n}\n}"), "fall: 4", "mapped: nb_get_retry"},
		{"servers with a length", server("192.0.2.1/24", ""), `addresses: ["192.0.2.1:80"]`, ""},
		{"a no-break space in a command", script("script \"/x a\u00a0b\""), `args: ["a\u00a0b"]`, "x.conf:2: changed: script: the line has a no-break or other special space (U+00A0)"},
		{"and before a keyword", vi("A", "eth0", "1", "192.0.2.1", "\u00a0priority 7"), "priority: {x: 7}", "may ignore the line"},
		{"a character without a width", script("script /x\u200b"), "", "invisible character (U+200B)"},
		{"typographic quotes", script("script \u201c/x a\u201d"), "", "typographic quote"},
		{"a byte of Latin-1", script("script /pr\xfcfe"), `"/pr?fe"`, "isn't UTF-8"},
		{"a CR in a comment", vi("A", "eth0", "1", "192.0.2.1", "# first\rpriority 7"), "priority: {x: 100}", "a CR alone ends no line"},
		{"a file in a script's block", script("script /x\nfile /f\nweight 5 reverse"), `script: {path: "/x"}`, "dropped: file"},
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

// TestLinesThatEndWithCR: such a file is refused with its cause, also when another one includes it.
func TestLinesThatEndWithCR(t *testing.T) {
	files := map[string]string{"mac": "# old\r" + strings.ReplaceAll(vi("A", "eth0", "1", "192.0.2.1", ""), "\n", "\r"), "main": "include mac\n"}
	for path := range files {
		if _, err := Import([]Source{{Path: path}}, memory(files)); !errors.Is(err, errOnlyCR) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

// TestOddSpaceShowsNoPassword: a no-break space makes one word of the keyword and the password.
func TestOddSpaceShowsNoPassword(t *testing.T) {
	res, _, _, err := importTexts([]string{vi("A", "eth0", "1", "192.0.2.1", "authentication {\nauth_type PASS\nauth_pass\u00a0s3cr3t\n}")})
	if told := report(res); err != nil || strings.Contains(told, "s3cr3t") || !strings.Contains(told, "U+00A0") {
		t.Errorf("%v\n%s", err, told)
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

package keepalived

import (
	"strings"
	"testing"
)

func TestScriptsKeepTheirLimitsAndRoutesTheirTracking(t *testing.T) {
	instance := func(lines string) string { return vi("A", "eth0", "1", "192.0.2.1", lines) }
	route := func(line string) string { return instance("virtual_routes {\n" + line + "\n}") }
	server := func(own, real string) string {
		return instance("") + "virtual_server 192.0.2.1 80 {\nprotocol TCP\n" + own + "\nreal_server 10.0.0.1 80 {\n" + real + "\n}\n}\n"
	}
	for name, x := range map[string]struct{ conf, file, told string }{
		"a notify script":           {instance("notify_master /up root"), "as: instance, timeout: 0s}", ""},
		"keepalived's default user": {instance("notify_master /up"), `user: "keepalived_script?"`, ""},
		"a mistyped user":           {instance("notify_master /up a/b"), `user: "keepalived_script?"`, ""},
		"quorum_up":                 {server("quorum_up /up", ""), "script_timeout: 0s", ""},
		"notify_down":               {server("", "notify_down /down"), "script_timeout: 0s", ""},
		"the limit of a MISC_CHECK": {server("delay_loop 9", "MISC_CHECK {\nmisc_path /x\ndelay_loop 2\n}"), "interval: 2s, timeout: 9s", ""},
		"a timeout of 0":            {"vrrp_script c {\nscript /x\ninterval 5\ntimeout 0\n}\n" + instance("track_script {\nc\n}"), "timeout: 1s", ""},
		"a reader":                  {"global_defs {\nnotify_fifo /f\nnotify_fifo_script /x\n}\n" + instance(""), "reader:", "in the foreground"},
		"a route with no_track":     {route("10.9.0.0/16 dev eth1 no_track"), "interface: eth1, optional: true}", "set as soon as it can be"},
		"a route without a dev":     {route("10.9.0.0/16 via 10.0.0.1"), "via: 10.0.0.1, optional: true}", ""},
		"a tracked route":           {route("10.9.0.0/16 dev eth1"), "interface: eth1}", "fails over when eth1 loses its carrier"},
	} {
		t.Run(name, func(t *testing.T) {
			res, err := Import([]Source{{Path: "/x.conf"}}, memory(map[string]string{"/x.conf": x.conf}))
			if err != nil || !strings.Contains(string(res.File), x.file) || !strings.Contains(report(res), x.told) {
				t.Errorf("%v\n%s\n%s", err, res.File, report(res))
			}
		})
	}
}

package scaffold

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
)

// The functions stand in for SELinux's programs, because only Red Hat's policy has the boolean.
func TestHAProxyIsAllowedItsPortsBeforeItRestarts(t *testing.T) {
	const (
		programs = `systemctl() { echo restart; }; setsebool() { echo "$*"; }; PATH=/usr/bin:/bin; `
		allowed  = "-P haproxy_connect_any on\n"
	)
	for name, row := range map[string]struct{ machine, calls, file string }{
		"Red Hat's policy":    {"getsebool() { echo off; }", allowed + "restart\n", "listen"},
		"SELinux is off":      {"getsebool() { echo disabled >&2; false; }", "restart\n", "listen"},
		"no SELinux programs": {":", "restart\n", "listen"},
		"the boolean is kept": {"getsebool() { :; }; setsebool() { false; }", "", ""},
	} {
		dir := t.TempDir()
		script := programs + row.machine + "; " + strings.ReplaceAll(installHAProxyFile, "/etc/haproxy", dir)
		c := exec.Command("sh", "-c", script)
		c.Stdin = strings.NewReader("listen")
		calls, err := c.CombinedOutput()
		file, _ := os.ReadFile(dir + "/haproxy.cfg")
		if string(calls) != row.calls || string(file) != row.file || (err == nil) != (row.file != "") {
			t.Errorf("%s: the calls are %q, the file is %q, and the error is %v", name, calls, file, err)
		}
	}
	t.Chdir("../..") // package manual expects a directory two levels below the module's
	if got := manual.Blocks(t, "docs/clients.md", "HAProxy", "sh", 1)[0]; !strings.Contains(got, installHAProxyFile) {
		t.Errorf("the manual has another command:\n%s", got)
	}
}

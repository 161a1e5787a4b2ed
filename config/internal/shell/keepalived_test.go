package shell

import (
	"strings"
	"testing"
)

func TestScriptsThatStopKeepalived(t *testing.T) {
	for _, line := range []string{
		"systemctl stop keepalived",
		"/usr/bin/systemctl stop keepalived.service >/dev/null 2>&1",
		"sudo -n systemctl --no-block try-restart 'keepalived'",
		"systemctl disable --now keepalived",
		"systemctl kill keepalived@lan",
		"systemctl stop \\\n keepalived",
		"service keepalived stop",
		"/etc/init.d/keepalived stop",
		"sh /etc/rc.d/init.d/keepalived stop",
		"docker stop keepalived",
		"killall keepalived",
		"killall -9 keepalived 1>/dev/null",
		"pkill -f /usr/sbin/keepalived",
		"pkill keepalived # and b takes over",
		"kill $(cat /var/run/keepalived.pid)",
		"kill -TERM `cat /run/keepalived.pid`",
		`kill -s 15 "$(pidof keepalived)"`,
		"kill $(</run/keepalived/keepalived.pid)",
		"pkill -F /run/keepalived.pid",
		"ps -ef | grep '[k]eepalived' | awk '{print $2}' | xargs -r kill -9",
		"file=/run/keepalived.pid; pid=$(cat $file); kill ${pid}",
		"for p in $(pgrep keepalived); do kill $p; done",
		`STOP="systemctl stop keepalived"; $STOP`,
		"pidof nginx || systemctl stop keepalived",
		"if [ $# -eq 0 ]; then killall keepalived; fi",
		"[ ${#up} = 0 ] && { timeout 5 service keepalived stop; }",
		"case $1 in down) pkill keepalived;; esac",
		`bash -c "sleep 1; systemctl stop keepalived"`,
		`os.system("systemctl stop keepalived")`,
	} {
		script := "#!/bin/sh\n# Don't mind this.\ncat <<'END'\nit's a text\nEND\n" + line + "\nexit 0\n"
		if got := Stop.Line(script); got != 6 {
			t.Errorf("%s: line %d, want 6", line, got)
		}
	}
}

func TestScriptsThatStartKeepalived(t *testing.T) {
	for _, line := range []string{
		"systemctl start keepalived",
		"sudo -n systemctl --no-block restart 'keepalived'",
		"systemctl reload-or-restart keepalived.service",
		"systemctl enable --now keepalived",
		"pidof nginx && service keepalived start",
		"/etc/init.d/keepalived restart",
		"/usr/sbin/keepalived",
		"nohup keepalived -D &",
	} {
		if start, stop := Start.Line("\n"+line), Stop.Line(line); start != 2 || stop != 0 {
			t.Errorf("%s: starts in line %d, stops in line %d", line, start, stop)
		}
	}
}

func TestScriptsThatLeaveKeepalivedAlone(t *testing.T) {
	for _, script := range []string{
		"# systemctl stop keepalived",
		"exit 1 # not: killall keepalived; pkill keepalived",
		`echo "systemctl stop keepalived"`,
		"logger 'nginx is gone; pkill keepalived'",
		"echo run systemctl stop keepalived",
		"cat <<EOF\nsystemctl stop keepalived\nEOF",
		"systemctl is-active keepalived",
		"systemctl reload keepalived",
		"systemctl stop keepalived-exporter",
		"systemctl stop nginx; logger -t keepalived stopped",
		"systemctl stop nginx >>/var/log/keepalived.log",
		"/etc/init.d/keepalived status",
		"killall -0 keepalived",
		"kill -s HUP $(cat /run/keepalived.pid)",
		"pkill --signal=USR1 keepalived",
		"kill $(cat /etc/keepalived/haproxy.pid)",
		"pkill -f /etc/keepalived/worker.sh",
		"pgrep keepalived | wc -l; kill $worker",
		"pgrep keepalived || kill $worker",
		"systemctl enable keepalived",
		"systemctl start nginx",
		"/usr/sbin/keepalived --config-test=/tmp/log",
		"keepalived -v",
		"case $1 in keepalived) echo;; esac",
	} {
		if got := Stop.Line(script) + Start.Line(script); got != 0 {
			t.Errorf("%s: an alarm about line %d", script, got)
		}
	}
}

func FuzzScript(f *testing.F) {
	f.Add("a=$a$a; cat <<E\nE\nsh -c \"kill $(cat `x`)\" | \\\n xargs 'y")
	f.Fuzz(func(t *testing.T, script string) {
		if line := Stop.Line(script); line < 0 || line > 1+strings.Count(script, "\n") {
			t.Errorf("line %d", line)
		}
	})
}

package balancing

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/test/kit/tier"
)

const scripts = `cd /etc/solevip
printf '#!/bin/sh\nread code </run/code; exit $code\n' >weigh
printf '#!/bin/sh\necho $1 >>/run/notes-${SOLEVIP_NODE:-lb2}\n' >note
chmod 755 weigh note; echo 0 >/run/code; echo 0 >/run/load; modprobe ip_vs`

// keepalived runs on lb2, and solevip with the imported file on lb1. Both watch the same servers.
func TestGuestHasKeepalivedsTable(t *testing.T) {
	tier.Long(t)
	b, inside := inGuest(t, "keepalived")
	if !inside {
		return
	}
	b.sh(scripts)
	b.sh("cat testdata/keepalived.conf >/etc/keepalived.conf; solevip import /etc/keepalived.conf -f /etc/solevip/solevip.yaml")
	stop1, stop2, _ := b.serve("real1"), b.serve("real2"), b.serve("real3")
	stopOurs, stopTheirs := b.daemon("lb1"), b.start("lb2", "keepalived", "-nlC", "-f", "/etc/keepalived.conf")
	rest := func(node string) string {
		return b.on(node, "ipvsadm -L --timeout; ipvsadm -L --daemon; touch /run/notes-"+node+"; sort /run/notes-"+node)
	}
	same := func(step string, parts ...string) {
		t.Helper()
		b.eventually(step, func() error {
			theirs := b.table("lb2")
			if err := match(theirs, parts...); err != nil {
				return err
			}
			if diff := cmp.Diff(theirs+rest("lb2"), b.table("lb1")+rest("lb1")); diff != "" {
				return fmt.Errorf("(-keepalived +solevip)\n%s", diff)
			}
			return nil
		})
	}
	const sorry = "-r 10.1.0.19:80 "
	healthy := []string{"!" + sorry, "12:80 -g -w 2", "11:25 ", "12:25 ", "11:53 ", "12:53 ", "11:443 -m -w 1", "12:80 -m -w 0", "13:80 -m -w 0", "[fd01::11]", "-f 7 -r", "-f 8 -r 10.1.0.11"}
	same("all are up", healthy...)

	stop1()
	same("one dies, and hysteresis keeps the quorum", "!"+sorry, "!.11:80 ", "!11:25 ", "!11:53 ", "!11:0 ", "![fd01::11]", "11:443 -m -w 0", "8443 -m -w 1")
	stop2()
	same("another dies, and the sorry server takes over", sorry, "!100:80 -r 10.1.0.13", "!12:25 ", "!12:53 ", "!-f 7 -r")
	b.serve("real1")
	same("one returns, which is not enough", sorry, "11:25 ", "11:53 ", "11:443 -m -w 1")
	b.serve("real2")
	same("both are back", healthy...)
	b.must(match(rest("lb1"), "quorum-down", "syncid=9", "700 70 77"))

	b.sh("echo 12 >/run/code; echo 3 >/run/load")
	same("a script and a file change weights", "11:3868 -g -w 10", "12:3868 -g -w 11")
	b.sh("echo 1 >/run/code; echo -9 >/run/load; ip link set real3 down; ip -n lb1 neigh flush all; ip -n lb2 neigh flush all")
	same("the script fails, and a cable is pulled", "!11:3868", "12:3868 -g -w 0", "!13:53 ", "!100:80 -r 10.1.0.13")

	b.sh("rm /run/notes-lb1")
	stopOurs(syscall.SIGTERM)
	stopTheirs(syscall.SIGTERM)
	b.must(match(b.table("lb1")+b.table("lb2"), "!-A"))
	// keepalived's omega scripts aren't compared: it gives them a second, which a guest may miss.
	b.must(match(rest("lb1"), "!sync daemon", "\ndown\nquorum-down\n"))
}

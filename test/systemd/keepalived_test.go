package systemd

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// routerVIPs are those of a dual-master pair. Each member has the higher priority for one.
var routerVIPs = []string{"10.0.0.100", "10.0.0.101"}

// userPause is longer than keepalived or solevip wait before they take a VIP that nobody has.
const userPause = 10 * time.Second

// routers is a site that follows docs/keepalived.md.
type routers struct {
	*site
	lb1, lb2  string // the machines that play the manual's routers in the steps whose order is free
	arp       *arpObserver
	unitInEtc string // the router whose keepalived.service is in /etc, if any
}

// TestFromKeepalivedToProtection types the manual's commands, with long pauses, at a dual-master
// pair that preempts. No ARP request may ever get two answers.
func TestFromKeepalivedToProtection(t *testing.T) {
	tier.Long(t)
	need.Available(t, errors.Join(nspawn.Available(nspawn.None), nspawn.Available(nspawn.Keepalived)))
	t.Parallel()
	for _, row := range []struct{ protection, lb1, lb2 string }{{"fence", "db1", "db2"}, {"lease", "db2", "db1"}} {
		t.Run(row.protection, func(t *testing.T) {
			t.Parallel()
			r := &routers{site: newSite(t, engine{kind: nspawn.None, unit: "keepalived"}, nspawn.Keepalived), lb1: row.lb1, lb2: row.lb2}
			defer func(began time.Time) {
				if t.Failed() {
					r.report(began)
				}
			}(time.Now())
			if row.protection == "lease" {
				r.unitInEtc = r.lb2
				r.run(r.lb2, "cp /lib/systemd/system/keepalived.service /etc/systemd/system; systemctl daemon-reload")
			}
			r.startKeepalived()
			r.arp = r.observeARP(routerVIPs...)
			steps := r.convert(row.protection)
			r.replace(steps, row.protection)
			r.backToKeepalived()
			if row.protection == "lease" {
				r.replaceAgain(steps, row.protection)
				r.backToVRRP()
			} else {
				r.protectPlainImport(steps, row.protection)
			}
			if cuts := r.powerCuts(); cuts > 0 {
				t.Errorf("the power was cut %d times", cuts)
			}
			r.run("db2", "systemctl stop solevip; ip address add "+routerVIPs[0]+" dev eth0")
			r.await("the observer sees a second holder that was added by hand", func() error {
				if len(r.arp.take().twice) == 0 {
					return errors.New("one answer only")
				}
				return nil
			})
		})
	}
}

func (r *routers) blocks(heading string, want int) []string {
	blocks := manual.Blocks(r.t, "docs/keepalived.md", heading, "sh", want)
	for i := range blocks {
		blocks[i] = continued.ReplaceAllString(blocks[i], "&& ")
	}
	return blocks
}

// continued matches a line break within a command.
var continued = regexp.MustCompile(`&&\n +`)

// inOrder returns a block's commands, for this row's order of the routers.
func (r *routers) inOrder(block string, want int) []string {
	lines := strings.Split(strings.NewReplacer("lb1", r.lb1, "lb2", r.lb2).Replace(block), "\n")
	if len(lines) != want {
		r.t.Fatalf("want %d commands in\n%s", want, block)
	}
	return lines
}

func (r *routers) startKeepalived() {
	for n, node := range members {
		conf := "global_defs {\n router_id LVS_DEVEL\n script_user root\n}\nvrrp_script well {\n script /etc/keepalived/well.sh\n}\n"
		for i, vip := range routerVIPs {
			conf += fmt.Sprintf("vrrp_instance VI_%d {\n interface eth0\n virtual_router_id 5%[1]d\n priority %d\n"+
				" authentication {\n  auth_type PASS\n  auth_pass longer-than-8\n }\n virtual_ipaddress {\n  %s/24\n }\n track_script {\n  well\n }\n}\n",
				i+1, 150-50*(n^i), vip)
		}
		r.run(node, fmt.Sprintf(`cd /etc/keepalived; echo '%s' >keepalived.conf
			printf '#!/bin/sh\ntest ! -e /run/sick\n' >well.sh; chmod +x well.sh
			systemctl enable --now keepalived`, conf))
	}
	r.awaitHolders(members...)
}

// convert installs solevip, and types the steps before keepalived is touched. It returns the others.
func (r *routers) convert(protection string) []string {
	names := strings.NewReplacer("lb1", "db1", "lb2", "db2").Replace
	install := strings.Replace(r.blocks("Before you begin", 1)[0], "make packages", "mkdir dist; cp /mnt/solevip_test.deb dist", 1)
	r.run(nspawn.Client, "{\n"+names(install)+"\n} </dev/null")
	steps := r.blocks("Moving from keepalived", 4)
	if n := strings.Count(strings.ReplaceAll(strings.Join(steps, "\n"), "\\\n", ""), "\n") + 1; n > 10 {
		r.t.Errorf("the way from keepalived has %d commands, more than ten", n)
	}
	if protection == "lease" {
		steps[0] = regexp.MustCompile(`--ipmi .*`).ReplaceAllString(steps[0], "--protection lease")
	}
	printed := r.run(nspawn.Client, fmt.Sprintf("yes %s | {\n%s\n}", nspawn.BMCPassword, names(steps[0])))
	for command := range strings.SplitSeq(names(steps[1]+"\n"+steps[2]), "\n") {
		if !strings.Contains(continued.ReplaceAllString(printed, "&& "), command) {
			r.t.Errorf("import doesn't print the manual's command %s:\n%s", command, printed)
		}
	}
	r.run(nspawn.Client, names(steps[1]))
	return steps[2:]
}

func (r *routers) replace(steps []string, protection string) {
	commands := r.inOrder(steps[0], 3)
	r.run(nspawn.Client, commands[0]+"\n"+commands[1])
	r.awaitHolders(r.lb1, r.lb1)
	r.await("the first router waits only for the other", func() error {
		return r.onAll([]string{r.lb2}, "(solevip status || true) | grep 'not formed yet: waiting for "+r.lb1+" ('")
	})
	r.expectOneHolder("keepalived on one router, and solevip on the other")
	// If solevip took the VIPs now, keepalived would preempt one of them when it recovers.
	r.run(r.lb1, "touch /run/sick")
	time.Sleep(2 * userPause)
	r.run(r.lb1, "rm /run/sick")
	r.awaitHolders(r.lb1, r.lb1)
	time.Sleep(userPause)
	r.expectOneHolder("the remaining keepalived fails, and recovers")
	r.run(nspawn.Client, commands[2])
	r.awaitProtection(steps[1], protection)
}

// replaceAgain follows the rule for a cluster that has run before.
func (r *routers) replaceAgain(steps []string, protection string) {
	commands := r.inOrder(steps[0], 3)
	r.run(nspawn.Client, commands[0])
	r.must(r.onAll(members, "systemctl disable --now keepalived"))
	r.run(nspawn.Client, commands[1]+"\n"+commands[2])
	r.awaitProtection(steps[1], protection)
}

// protectPlainImport replaces keepalived with a plain import and purges it. Then it protects the
// running daemons with the same commands as before. No node has a ledger at the beginning.
func (r *routers) protectPlainImport(steps []string, protection string) {
	names := strings.NewReplacer("lb1", "db1", "lb2", "db2").Replace
	commands := r.inOrder(steps[0], 3)
	r.must(r.onAll(append([]string{"arb"}, members...), "rm -rf /var/lib/solevip*/* /run/solevip*/*"))
	r.run(nspawn.Client, names(`solevip import lb1=lb1/keepalived.conf lb2=lb2/keepalived.conf -f solevip.yaml
		for node in lb1 lb2; do scp solevip.yaml root@$node:/etc/solevip; done
		`)+commands[1]+"\n"+commands[2])
	r.awaitHolders(members...)
	r.must(r.onAll(members, `solevip status -o json | grep '"protection": *"vrrp"'`))
	r.must(r.onAll(members, "systemctl unmask keepalived; dpkg --purge keepalived; systemctl daemon-reload"))
	time.Sleep(userPause)
	r.arp.take() // VRRP's own preemption overlaps for an instant
	r.run(nspawn.Client, names(r.blocks("Moving from keepalived", 4)[1]))
	r.replace(steps, protection)
}

func (r *routers) awaitProtection(apply, protection string) {
	r.awaitHolders(members...)
	r.await("the status is good", func() error { return r.onAll([]string{r.lb1}, "solevip status --require-failover") })
	r.show(apply + " >applied; cat applied; grep 'The nodes match' applied; grep '^✓' applied")
	r.run("db1", `solevip status -o json | grep '"protection": *"`+protection+`"'`)
	for _, node := range members {
		if node == r.unitInEtc {
			r.run(node, "test $(systemctl is-enabled keepalived) = disabled")
		} else { // neither a script nor a boot can start it
			r.run(node, "systemctl restart keepalived || /etc/init.d/keepalived start || true; systemctl start multi-user.target")
		}
		r.run(node, "test -z \"$(pidof keepalived)\"")
	}
	r.expectOneHolder("solevip on both routers")
}

func (r *routers) backToKeepalived() {
	r.leave("keepalived", r.inOrder(r.blocks("Back to keepalived", 1)[0], 5))
}

func (r *routers) backToVRRP() {
	commands := r.inOrder(r.blocks("Back to VRRP alone", 1)[0], 9)
	// The edit must also remove the keys that other clusters have only for protection.
	r.run(nspawn.Client, `mkdir other; cd other
		solevip import ../db[12]/keepalived.conf --cluster web --members db1=10.0.0.5,db2=10.0.0.6 \
			--etcd http://10.0.0.7:2379 --watchdog --machines physical
		`+strings.Join(commands[:2], "\n"))
	r.run(nspawn.Client, strings.Join(commands[:4], "\n"))
	r.leave("VRRP", commands[4:])
	r.must(r.onAll(members, `solevip status -o json | grep '"protection": *"vrrp"'`))
}

// leave types the commands that stop both routers, start both without protection, and stop the arbiter.
func (r *routers) leave(to string, commands []string) {
	r.run(nspawn.Client, commands[0])
	r.awaitHolders(r.lb1, r.lb1)
	time.Sleep(userPause)
	r.run(nspawn.Client, commands[1]+"\n"+commands[2])
	r.awaitHolders(r.lb1, r.lb1)
	time.Sleep(userPause)
	r.expectOneHolder("back to " + to + " on one router")
	r.run(nspawn.Client, commands[3]+"\n"+commands[4])
	r.awaitHolders(members...)
	// VRRP's own preemption adds the address before the other router removes it.
	r.t.Logf("%s preempts: %d requests got two answers", to, len(r.arp.take().twice))
	time.Sleep(userPause)
	r.expectOneHolder("back to " + to + " on both routers")
}

// awaitHolders waits until each VIP answers, and is only on its router.
func (r *routers) awaitHolders(holders ...string) {
	r.t.Helper()
	r.await(fmt.Sprint("the VIPs are on ", holders), func() (err error) {
		for i, vip := range routerVIPs {
			err = errors.Join(err,
				r.onAll(holders[i:i+1], "ip -o address show to "+vip+" | grep ."),
				r.onAll(r.replicas(holders[i]), "test -z \"$(ip -o address show to "+vip+")\""),
				r.onAll([]string{nspawn.Client}, "ping -c1 -W1 "+vip))
		}
		return err
	})
}

func (r *routers) expectOneHolder(step string) {
	r.t.Helper()
	seen := r.arp.take()
	r.must(seen.err)
	if len(seen.twice) > 0 {
		r.t.Fatalf("%s: %d requests got two answers, the first on %s", step, len(seen.twice), seen.twice[0])
	}
	r.t.Logf("%s: a VIP was down for up to %v", step, seen.longest.Round(100*time.Millisecond))
}

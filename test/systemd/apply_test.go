package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	applyOrders  = "solevip apply orders --user root"
	applyPackage = applyOrders + " --package solevip_*.deb"
)

var withoutDatabase = engine{kind: nspawn.None, unit: "ssh.service"}

type applyStep struct {
	name string
	do   func(*site)
}

func (s *site) playInOrder(t *testing.T, steps []applyStep) {
	for _, step := range steps {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
			return
		}
	}
}

// TestApplyDoesNoHarm gives apply files that are wrong. The VIP must stay where it is.
func TestApplyDoesNoHarm(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.None))
	t.Parallel()
	newSite(t, withoutDatabase).playInOrder(t, []applyStep{
		{"install with sudo", (*site).installWithSudo},
		{"second run and dry run", withAddressUp((*site).applyNothing)},
		{"refusals", withAddressUp((*site).applyMistakes)},
		{"a file cuts off the arbiter", withAddressUp(cutOffByFiles("arb"))},
		{"a file cuts off the backup", withAddressUp(cutOffByFiles("db2"))},
		{"a file cuts off the holder", withAddressUp(cutOffByFiles("db1"))},
		{"a wrong password of a BMC", withAddressUp((*site).applyWrongPassword)},
		{"a check that fails slowly", withAddressUp((*site).applySlowCheck)},
		{"a file that was edited on a node", withAddressUp((*site).applyOverEdit)},
		{"a stopped daemon", withAddressUp((*site).applyToStoppedArbiter)},
		{"a new address", withAddressUp((*site).applyNewAddress)},
		{"another protection and ttl", (*site).applyProtection},
	})
}

// installWithSudo has a login that sudo asks for a password on db1, and on the others doesn't.
func (s *site) installWithSudo() {
	s.initBesidePackage(manual.README(s.t))
	s.must(s.onAll(nodes, `useradd -m ops; echo "ops:it's secret" | chpasswd
		cp -r /root/.ssh ~ops; chown -R ops ~ops; echo 'echo Welcome' >~ops/.ssh/rc
		echo 'ops ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ops`))
	s.run("db1", `echo 'ops ALL=(ALL) ALL' >/etc/sudoers.d/ops`)
	const command = "solevip apply orders --user ops"
	s.expectFailedApply("echo wrong | "+command, "sudo on db1")
	s.expectFailedApply(`echo "it's secret" | `+command, "solevip is not installed on")
	s.run(nspawn.Client, `echo "it's secret" | `+command+" --package solevip_*.deb --dry-run")
	s.must(s.onAll(nodes, "test ! -e /etc/solevip; test ! -e /usr/sbin/solevip; test ! -e /var/cache/solevip-apply"))

	s.show(`echo "it's secret" | ` + command + " --package solevip_*.deb")
	s.run(nspawn.Client, "ping -c 1 "+address+"; cp -a orders good")
	s.run("arb", "systemctl is-enabled solevip-arbiter")
	for node, want := range map[string]string{
		"db1": "ca.crt db1.crt db1.key db2.pass solevip.yaml",
		"db2": "ca.crt db1.pass db2.crt db2.key solevip.yaml",
		"arb": "arb.crt arb.key ca.crt solevip.yaml",
	} {
		if got := s.run(node, "cd /etc/solevip; echo *"); got != want {
			s.t.Errorf("%s has %s, want %s", node, got, want)
		}
	}
	s.must(s.onAll(members, "! find /etc/solevip -type f ! -perm 0600 | grep ."))
	s.awaitNoProblem()
}

// expectFailedApply wants a failure that has a text, and no secret.
func (s *site) expectFailedApply(command, text string) {
	s.t.Helper()
	out, err := s.try(nspawn.Client, command)
	s.t.Logf("$ %s\n%s", command, out)
	if err == nil || !strings.Contains(out, text) {
		s.t.Fatalf("want a failure with %q", text)
	}
	for _, secret := range []string{nspawn.BMCPassword, wrongPassword, "PRIVATE KEY"} {
		if strings.Contains(out, secret) {
			s.t.Errorf("the output has the secret %q", secret)
		}
	}
}

// leavesAlone fails if a node's files are written, or its daemon is reloaded.
func (s *site) leavesAlone(untouched []string, do func()) {
	s.t.Helper()
	footprint := func(node string) string {
		return s.statusAt(node).Configuration.Since +
			s.run(node, `find /etc/solevip /usr/sbin/solevip -printf '%p %C+\n' | sort`)
	}
	before := map[string]string{}
	for _, node := range untouched {
		before[node] = footprint(node)
	}
	do()
	for _, node := range untouched {
		if now := footprint(node); now != before[node] {
			s.t.Errorf("%s was changed from\n%s\nto\n%s", node, before[node], now)
		}
	}
}

// expectMatch checks that the nodes have loaded the files of the directory.
func (s *site) expectMatch() {
	s.t.Helper()
	s.run(nspawn.Client, applyOrders+" --dry-run | tee /dev/stderr | grep 'The nodes match'")
}

func (s *site) applyNothing() {
	s.leavesAlone(nodes, func() {
		s.run(nspawn.Client, applyPackage+" | grep 'The nodes match'")
		s.run(nspawn.Client, "sed -i s/:9420/:9421/ orders/solevip.yaml; "+applyOrders+" --dry-run | grep '^+.*:9421'")
	})
	s.restoreFolders()
}

func (s *site) applyMistakes() {
	for edit, reason := range map[string]string{
		"sed -i s/vrid:/virid:/ orders/solevip.yaml":                       "virid",
		"sed -i s/:9420/:9421/ orders/solevip.yaml; : >orders/db1/db1.key": "db1 refuses the files",
		"cat orders/ca/ca.key >orders/db2/spare.pem":                       "key of a certificate authority",
		"sed -i 's/name: orders/name: billing/' orders/solevip.yaml":       "belongs to the cluster orders",
		"sed -i /arb:/d orders/solevip.yaml":                               "no longer lists arb",
		"sed -i s/:9420/:9421/ orders/db1/solevip.yaml":                    "differ",
	} {
		s.run(nspawn.Client, edit)
		s.leavesAlone(nodes, func() { s.expectFailedApply(applyOrders, reason) })
		s.run(nspawn.Client, "rm -r orders; cp -a good orders")
	}
}

// cutOffByFiles gives a node the certificates of another authority, which pass every check there.
func cutOffByFiles(node string) func(*site) {
	return func(s *site) {
		s.run(nspawn.Client, fmt.Sprintf(`rm -rf other; solevip cert init --dir other --cluster orders
			solevip cert issue %s --dir other; cp other/ca.crt other/%[1]s.* orders/%[1]s/
			sed -i s/:9420/:9421/ orders/solevip.yaml`, node))
		s.expectRollback(node)
	}
}

func (s *site) expectRollback(worse string) {
	s.t.Helper()
	s.expectFailedApply(applyOrders, worse+" got worse")
	s.restoreFolders()
	s.expectMatch()
}

func (s *site) applyWrongPassword() {
	s.run(nspawn.Client, "echo "+wrongPassword+" | tee orders/*/*.pass")
	s.leavesAlone([]string{"arb", "db1"}, func() { s.expectRollback("db2") })
}

// applySlowCheck points a working check at a closed port. Its state would turn bad only after minutes.
func (s *site) applySlowCheck() {
	const check = `checks: [{name: web, fall: 300, tcp: {address: "127.0.0.1:22"}}]`
	s.run(nspawn.Client, `sed -i '/^  orders:/a\    `+check+`' orders/solevip.yaml`)
	s.show(applyOrders)
	s.run(nspawn.Client, "cp -a orders/. good; sed -i s/:22/:81/ orders/solevip.yaml")
	s.leavesAlone([]string{"db1"}, func() { s.expectRollback("db2") })
}

func (s *site) applyOverEdit() {
	s.run("arb", "echo '# by hand' >>/etc/solevip/solevip.yaml")
	s.leavesAlone(nodes, func() { s.expectFailedApply(applyOrders+" --force", "-# by hand") })
	s.leavesAlone(members, func() { s.show(applyOrders + " --move-edits-aside") })
	s.run("arb", "grep 'by hand' /etc/solevip/solevip.yaml.*~; ! grep 'by hand' /etc/solevip/solevip.yaml")
}

func (s *site) applyToStoppedArbiter() {
	s.run("arb", "systemctl stop solevip-arbiter")
	s.leavesAlone(members, func() {
		s.expectFailedApply(applyOrders, "the daemon on arb was stopped")
		s.show(applyOrders + " --force")
	})
}

// applyProtection goes to a lease without devices, and back to fencing with a longer ttl.
func (s *site) applyProtection() {
	const toLease = `sed -i 's/: fence$/: lease/' orders/solevip.yaml;`
	const dropDevices = `sed -i '/^fencing:/,/^$/d' orders/solevip.yaml;`
	s.expectFailedApply(toLease+dropDevices+applyOrders, "needs the fence devices")
	s.restoreFolders()
	s.show(toLease + applyOrders + "; ssh db1 solevip switchover orders")
	withAddressUp(func(s *site) {
		s.show(dropDevices + applyOrders)
		s.restoreFolders()
		s.run(nspawn.Client, `sed -i 's/^  ttl: .*/  ttl: 12s/' orders/solevip.yaml`)
		s.run(nspawn.Client, applyOrders+" >out || { cat out; false; }; grep -m 1 reloading out | grep db2")
	})(s)
}

func (s *site) applyNewAddress() {
	s.run("db2", "ip address add 10.0.0.66/24 dev eth0")
	s.run(nspawn.Client, "sed -i 's/10.0.0.6}/10.0.0.66}/' orders/solevip.yaml; cp -a orders/. good")
	s.show(applyOrders)
	s.expectMatch()
	s.awaitNoProblem()
}

// TestApplyIsKilledAtEachStep repeats each kind of run until it gets through.
func TestApplyIsKilledAtEachStep(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.None))
	t.Parallel()
	pairWithSpare.newSite(t, withoutDatabase).playInOrder(t, []applyStep{
		{"install", func(s *site) {
			s.initBesidePackage(manual.README(s.t))
			s.must(os.WriteFile(filepath.Join(s.lab.Shared(), "sh"), []byte(killingShell), 0o755))
			s.must(s.onAll(grownPair.nodes, "cp /mnt/sh /usr/local/sbin/"))
			s.applyWithKills(applyPackage, 9)
			s.awaitNoProblem()
		}},
		{"change", withAddressUp(func(s *site) {
			s.run(nspawn.Client, "sed -i s/:9420/:9421/ orders/solevip.yaml; cp orders/solevip.yaml pair.yaml")
			s.applyWithKills(applyOrders, 12)
			s.must(s.onAll(nodes, "curl -fsS -o /dev/null 127.0.0.1:9421/metrics"))
		})},
		{"add", withAddressUp(func(s *site) {
			s.run(nspawn.Client, "echo "+nspawn.BMCPassword+" | solevip init --add db3=10.0.0.8 --ipmi db3=10.1.0.8 "+
				"--ipmi-user fence >/mnt/printed\n"+pasteEntries+"editor orders/solevip.yaml")
			s.applyWithKills(applyPackage, 16)
			s.layout = grownPair
			s.expectVoters()
		})},
		{"remove", withAddressUp(func(s *site) {
			s.run(nspawn.Client, "cp pair.yaml orders/solevip.yaml")
			s.applyWithKills(applyOrders+" --remove db3", 16)
			s.layout = pairWithSpare
			s.expectVoters()
			s.run("db3", "! systemctl is-active solevip; ! systemctl is-enabled solevip")
			s.awaitNoProblem()
		})},
		{"upgrade", withAddressUp(func(s *site) {
			s.offerNextVersion()
			s.applyWithKills(applyPackage, 3)
			s.must(s.onAll(nodes, `solevip status -o json | grep '"version": "`+nextVersion+`"'`))
		})},
	})
}

// killingShell comes first on a node's PATH. It has apply killed when that sends a script for the
// first time, or for the first time while a way back is armed. Reading a file is no step.
const killingShell = `#!/bin/sh
if [ "$2" = "$scratch/.script" ] && ! grep -qe '^find' -e 'printf n' -e '^echo "host' "$2"; then
	step=$({ hostname; cat "$2"; ls "$scratch/undo"; } 2>&1 | md5sum | cut -c 1-32)
	if mkdir /mnt/steps/$step 2>/dev/null; then
		touch /mnt/kill
		while [ -e /mnt/kill ]; do sleep 0.05; done
	fi
fi
exec /bin/sh "$@"
`

// applyWithKills wants every run that is not killed to succeed.
func (s *site) applyWithKills(command string, leastKills int) {
	s.run(nspawn.Client, "rm -rf /mnt/steps; mkdir /mnt/steps")
	for kills := 0; ; kills++ {
		out := s.run(nspawn.Client, command+` & pid=$!
			while [ -e /proc/$pid/exe ] && [ ! -e /mnt/kill ]; do sleep 0.05; done
			if [ -e /mnt/kill ]; then kill -KILL $pid; wait $pid || true; rm /mnt/kill; echo killed
			else wait $pid; fi`)
		if !strings.HasSuffix(out, "killed") {
			s.t.Logf("after %d kills:\n%s", kills, out)
			if kills < leastKills {
				s.t.Errorf("apply was killed %d times, want at least %d", kills, leastKills)
			}
			break
		}
	}
	s.run(nspawn.Client, "rm -r /mnt/steps")
	s.expectMatch()
}

package systemd

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// The highest exposure that systemd-analyze security may find, of 10.
const memberExposure, arbiterExposure = 9.1, 1.6

// checkSandboxes needs a group without a database or services. It leaves the cluster as it found it.
func (s *site) checkSandboxes() {
	s.expectExposure("db1", "solevip.service", memberExposure)
	s.expectExposure("arb", "solevip-arbiter.service", arbiterExposure)
	s.expectProcess("db1", "Uid: 0 0 0 0", "NoNewPrivs: 0", "Seccomp: 2")
	s.expectSandboxedArbiter()
	s.tryHooks()
	s.tryArbitersScript()
	s.tryArbitersUsers()
	s.startMemberAsArbiter()
}

// tendArbiter does to the arbiter what an administrator does over the years.
func (s *site) tendArbiter() {
	s.renewArbitersCertificate()
	s.upgradeArbiter()
	s.switchArbitersUnit()
	s.restoreOnArbiter()
}

var exposure = regexp.MustCompile(`Overall exposure level for \S+: (\d+\.\d)`)

func (s *site) expectExposure(node, unit string, most float64) {
	s.t.Helper()
	if out := s.run(node, "systemd-analyze verify --man=no /lib/systemd/system/"+unit); out != "" {
		s.t.Errorf("systemd objects to %s:\n%s", unit, out)
	}
	out := s.run(node, "systemd-analyze security --no-pager "+unit)
	found := exposure.FindStringSubmatch(out)
	if found == nil {
		s.t.Fatalf("no score:\n%s", out)
	}
	s.t.Logf("%s has the exposure %s", unit, found[1])
	if score, _ := strconv.ParseFloat(found[1], 64); score > most {
		s.t.Errorf("the exposure is above %.1f:\n%s", most, out)
	}
}

// daemonPID goes through the alias on the arbiter.
const daemonPID = "$(systemctl show --property=MainPID --value solevip)"

// expectProcess looks for lines in the kernel's status of a node's daemon.
func (s *site) expectProcess(node string, lines ...string) {
	s.t.Helper()
	status := s.run(node, `tr '\t' ' ' </proc/`+daemonPID+"/status")
	for _, line := range lines {
		if !strings.Contains(status, "\n"+line+"\n") {
			s.t.Errorf("the daemon of %s lacks %q:\n%s", node, line, status)
		}
	}
}

func (s *site) expectSandboxedArbiter() {
	s.t.Helper()
	s.awaitArbiter()
	uid := s.run("arb", "id -u solevip-arbiter")
	s.expectProcess("arb", "Uid:"+strings.Repeat(" "+uid, 4), "CapPrm: 0000000000000000", "CapBnd: 0000000000000000", "NoNewPrivs: 1", "Seccomp: 2")
	s.await("doctor approves of the unit", func() error {
		return s.onAll([]string{"arb"}, "solevip doctor --all >/run/findings || { cat /run/findings; false; }; "+
			"grep 'solevip-arbiter.service is set up correctly' /run/findings")
	})
}

func (s *site) awaitArbiter() {
	s.t.Helper()
	s.await("all is well", func() error { return s.onAll(nodes, "solevip status") })
}

// attempts is a script that writes down which of its commands work, one name a line.
func attempts(results string, commands [][2]string) string {
	script := "#!/bin/sh\n{\n"
	for _, c := range commands {
		script += fmt.Sprintf("(%s) >&2 && echo %s\n", c[1], c[0])
	}
	return script + fmt.Sprintf("} >%s.new\nmv %[1]s.new %[1]s\n", results)
}

// putScript writes a program as root does: for root alone.
func (s *site) putScript(node, path, text string) {
	s.t.Helper()
	s.run(node, fmt.Sprintf("umask 077; cat >%s <<'END'\n%sEND\nchmod u+x %[1]s", path, text))
}

// expectResults waits for the file of [attempts], and removes it.
func (s *site) expectResults(node, results, want string) {
	s.t.Helper()
	s.await("the script has run", func() error { return s.onAll([]string{node}, "test -e "+results) })
	if got := strings.Join(strings.Fields(s.run(node, "cat "+results+"; rm "+results)), " "); got != want {
		s.t.Errorf("on %s these worked: %q, want %q", node, got, want)
	}
}

// withConfiguration reloads a node with a new file that only root can read. It returns the way back.
func (s *site) withConfiguration(node, sed string) (undo func()) {
	s.t.Helper()
	const file = "/etc/solevip/solevip.yaml"
	s.run(node, fmt.Sprintf("umask 077; mv %s %[1]s.before; sed '%s' %[1]s.before >%[1]s; systemctl reload solevip", file, sed))
	return func() { s.run(node, fmt.Sprintf("mv %s.before %[1]s; solevip reload", file)) }
}

// letSudo lets a user become root without a password, which works only without no_new_privs.
func letSudo(user string) string {
	return fmt.Sprintf("echo '%s ALL=NOPASSWD: /usr/bin/true' >/etc/sudoers.d/probe", user)
}

// tryHooks moves the group to the backup and back, with a promote hook there.
func (s *site) tryHooks() {
	g, err := s.groupAt("arb")
	s.must(err)
	node := map[string]string{"db1": "db2", "db2": "db1"}[g.Holder]
	s.putScript(node, "/etc/solevip/probe", attempts("/run/probed", [][2]string{
		{"mount", "mount -t tmpfs probe /srv"},
		{"sudo", "su -s /bin/sh -c 'sudo -n /usr/bin/true' nobody"},
		{"sysctl", "sysctl -w net.ipv4.ip_forward=$(sysctl -n net.ipv4.ip_forward)"},
		{"namespace", "unshare --net --mount true"},
		{"setgid", "touch /srv/shared && chmod g+s /srv/shared"},
		{"service", "systemd-run --wait --quiet true"},
		{"personality", "setarch --addr-no-randomize true"},
	}))
	s.run(node, letSudo("nobody")+"; /etc/solevip/probe; umount /srv")
	s.expectResults(node, "/run/probed", "mount sudo sysctl namespace setgid service personality") // outside of the unit

	undo := s.withConfiguration(node, `/^  orders:/a\    hooks: {promote: /etc/solevip/probe}`)
	s.moveTo(node)
	s.expectResults(node, "/run/probed", "mount sudo sysctl namespace setgid service")
	s.run(node, "grep '^probe /srv ' /proc/1/mounts; umount /srv; rm /etc/sudoers.d/probe")
	s.moveTo(g.Holder)
	undo()
}

func (s *site) moveTo(node string) {
	s.t.Helper()
	s.await("a switchover to "+node, func() error {
		if g, err := s.groupAt(node); err == nil && g.Up {
			return nil
		}
		return s.onAll([]string{node}, "solevip switchover orders --to "+node)
	})
}

// tryArbitersScript has a notification script try what the arbiter's user could do without the sandbox.
func (s *site) tryArbitersScript() {
	const results = "/var/lib/solevip/probed"
	s.putScript("arb", "/etc/solevip/probe", attempts(results, [][2]string{
		{"own-key", "head -c 0 /etc/solevip/arb.key"},
		{"unused-secret", "head -c 0 /etc/solevip/unused.pass"},
		{"change-configuration", "test -w /etc/solevip/solevip.yaml"},
		{"write", "touch /srv/open/probe"},
		{"home", "ls /home/open"},
		{"tmp", "ls /tmp/open"},
		{"processes", "ls -d /proc/1"},
		{"sudo", "sudo -n /usr/bin/true"},
		{"setuid", "cd /var/lib/solevip; touch setuid; chmod u+s setuid; worked=$?; rm setuid; exit $worked"},
		{"priority", "nice -n 1 nice | grep -x 1"},
		{"personality", "setarch --addr-no-randomize true"},
	}))
	s.run("arb", letSudo("solevip-arbiter")+"; mkdir -m 777 /srv/open /home/open /tmp/open; install -m 600 /dev/null /etc/solevip/unused.pass")
	undo := s.withConfiguration("arb", `$a\notify: [{script: /etc/solevip/probe, events: [maintenance]}]`)
	s.run("arb", "runuser -u solevip-arbiter /etc/solevip/probe")
	s.expectResults("arb", results, "own-key write home tmp processes sudo setuid priority personality") // outside of the unit

	s.awaitArbiter()
	s.confirm("arb", "solevip maintenance on --reason probe")
	s.expectResults("arb", results, "own-key")
	undo()
	s.awaitArbiter()
	s.confirm("arb", "solevip maintenance off")
	s.run("arb", "rm -r /etc/sudoers.d/probe /srv/open /home/open /tmp/open /etc/solevip/unused.pass /etc/solevip/probe")
}

// tryArbitersUsers checks that the sockets and the metrics serve the same people as on a member.
func (s *site) tryArbitersUsers() {
	const reader, outsider = "setpriv --reuid nobody --regid nogroup --groups solevip ", "setpriv --reuid nobody --regid nogroup --clear-groups "
	s.awaitArbiter()
	s.run("arb", reader+"solevip status; "+reader+"solevip history; solevip history; curl -fsS 127.0.0.1:9420/metrics | grep ^solevip_")
	s.expectDenial("arb", reader+"solevip maintenance on --reason probe", "may only read the status")
	s.expectDenial("arb", reader+"solevip reload", "may only read the status")
	s.expectDenial("arb", reader+"cat /etc/solevip/arb.key", "Permission denied")
	s.expectDenial("arb", outsider+"solevip status", "permission denied")
}

func (s *site) expectDenial(node, commands, cause string) {
	s.t.Helper()
	if out, err := s.try(node, commands); err == nil || !strings.Contains(out, cause) {
		s.t.Errorf("%s# %s: %v, want a failure with %q:\n%s", node, commands, err, cause, out)
	}
}

// startMemberAsArbiter must harm neither the member's daemon nor its files.
func (s *site) startMemberAsArbiter() {
	const member = "echo " + daemonPID + "; stat -c '%n %U:%G %a' /var/lib/solevip /run/solevip /etc/solevip/*.key /etc/solevip/*.pass"
	before := s.run("db2", member)
	s.expectDenial("db2", "systemctl start solevip-arbiter", "failed")
	s.await("the refusal, without another start", func() error {
		return s.onAll([]string{"db2"}, `systemctl is-failed solevip-arbiter
			journalctl -u solevip-arbiter | grep 'db2 is a member in /etc/solevip/solevip.yaml'`)
	})
	if after := s.run("db2", "systemctl reset-failed solevip-arbiter; "+member); after != before {
		s.t.Errorf("the member was changed from\n%s\nto\n%s", before, after)
	}
}

// renewArbitersCertificate copies over the files, which needs no reload. Then it replaces them.
func (s *site) renewArbitersCertificate() {
	const renew = "solevip cert issue arb --dir orders/ca --renew; "
	s.run(nspawn.Client, renew+"scp orders/ca/arb.crt orders/ca/arb.key root@arb:/etc/solevip/")
	s.run("arb", "runuser -u solevip-arbiter -- head -c 0 /etc/solevip/arb.crt /etc/solevip/arb.key")
	s.run(nspawn.Client, renew+"ssh root@arb rm /etc/solevip/arb.crt /etc/solevip/arb.key; scp orders/ca/arb.crt orders/ca/arb.key root@arb:/etc/solevip/")
	s.run("arb", "solevip reload")
	s.awaitArbiter()
}

// upgradeArbiter expects the same process to run the new file.
func (s *site) upgradeArbiter() {
	pid := s.run("arb", "echo "+daemonPID)
	s.run("arb", "dpkg -i /mnt/solevip_test.deb; test /proc/"+pid+"/exe -ef /usr/sbin/solevip")
	s.awaitArbiter()
}

// switchArbitersUnit goes to the members' unit and back, by the commands of the manual.
func (s *site) switchArbitersUnit() {
	const identity = "cat /var/lib/solevip/incarnation.json; stat -c %i /var/lib/solevip/raft"
	before := s.run("arb", identity)
	s.run("arb", "systemctl disable --now solevip-arbiter && systemctl enable --now solevip")
	s.awaitArbiter()
	s.expectProcess("arb", "Uid: 0 0 0 0")
	s.run("arb", "systemctl disable --now solevip && systemctl enable --now solevip-arbiter")
	s.expectSandboxedArbiter()
	if after := s.run("arb", identity); after != before {
		s.t.Errorf("the arbiter's state was replaced: %s, now %s", before, after)
	}
}

// restoreOnArbiter has root write a new ledger into the arbiter's directory. The members join that one.
func (s *site) restoreOnArbiter() {
	s.run("arb", "solevip ledger export >/root/backup.json")
	s.must(s.onAll(nodes, "systemctl stop solevip"))
	s.run("arb", "solevip ledger import /root/backup.json --yes-i-mean orders; systemctl start solevip")
	for _, node := range members {
		s.run(node, "rm -r /var/lib/solevip/raft; systemctl start solevip")
		s.await(node+" is a voter", func() error { return s.onAll([]string{"arb"}, "solevip cluster add "+node) })
	}
	s.expectSandboxedArbiter()
}

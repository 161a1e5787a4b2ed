package systemd

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// These tests use MySQL's layer, because only its systemd is new enough for a soft reboot.

func TestDrainWithServices(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.MySQL))
	t.Parallel()
	playInOrder(t, newSite(t, engine{kind: nspawn.MySQL, unit: store}), []namedStep{
		{"README", func(s *site) { s.must(s.onAll(members, "systemctl disable --now mysql")); s.followREADME() }},
		{"adoption by reload", (*site).adoptShop},
		{"a soft reboot of the holder", (*site).softRebootShop},
		{"a soft reboot closes a gate", (*site).softRebootWithOpenGate},
		{"the arbiter knows its start", (*site).drainArbiter},
		{"the new holder doesn't serve", (*site).drainToBrokenFront},
	})
}

func TestDrainWithASoftReboot(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.MySQL))
	t.Parallel()
	playInOrder(t, newSite(t, engineOf(nspawn.MySQL)), []namedStep{
		{"README", (*site).protectDatabase},
		{"a soft reboot of the primary", (*site).softRebootPrimary},
		{"a failed start is no stop", (*site).failStartAfterStop},
	})
}

type namedStep struct {
	name string
	do   func(*site)
}

func playInOrder(t *testing.T, s *site, steps []namedStep) {
	for _, step := range steps {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
			return
		}
	}
}

// softReboot runs a command that begins one, and waits for its end.
func (s *site) softReboot(node, command string) {
	s.t.Helper()
	const count = "systemctl show -P SoftRebootsCount"
	before := s.run(node, count)
	s.run(node, "systemd-run --no-block --collect "+command)
	s.awaitWithin(2*patience, "a soft reboot", func() error {
		return s.onAll([]string{node}, "test $("+count+") -gt "+before)
	})
	s.awaitBoot(node)
}

const drainSoftly = "solevip node drain --yield 0 -- systemctl soft-reboot"

func (s *site) softRebootShop() {
	before := s.awaitShop()
	s.softReboot(before.holder, drainSoftly)
	s.awaitNoDrain()
	s.expectShop(before.moved())
}

// softRebootWithOpenGate leaves a gate as a killed daemon would. No daemon can stop the unit afterwards.
func (s *site) softRebootWithOpenGate() {
	before := s.awaitShop()
	s.run(before.backup, `systemctl disable --now solevip; systemctl is-enabled shop-store
		gates=/run/solevip/may-run/$(tr -d - </proc/sys/kernel/random/boot_id); mkdir -p $gates; touch $gates/`+store+`
		systemctl start shop-store; systemctl is-active shop-store`)
	s.softReboot(before.backup, "systemctl soft-reboot")
	s.run(before.backup, "systemctl is-active shop-store | grep -x inactive; systemctl enable --now solevip")
	s.expectShop(before)
}

// drainArbiter shows that the sandbox lets the daemon ask systemd, and that the answer outlasts an upgrade
// of systemd.
func (s *site) drainArbiter() {
	s.run("arb", `solevip node drain -- sh -ec 'systemctl daemon-reexec; systemctl restart solevip
		grep -F "$(systemctl show -P InvocationID systemd-tmpfiles-setup | grep .)" /run/solevip/drain.userspace
		until solevip status | grep "is running its command"; do sleep 1; done
		sleep 3; solevip status | grep "is running its command"'`)
}

// drainToBrokenFront updates the backup's front to one that runs, and doesn't listen. The check's failure
// alone would not move the group.
func (s *site) drainToBrokenFront() {
	const check = `{name: front, tcp: {address: "10.0.0.100:80"}, holder_only: true, weight: -1}`
	s.editFiles(`/^  orders:/a\    checks: [` + check + `]`)
	before := s.awaitShop()
	s.run(before.backup, `cp /usr/share/front.pl /root; solevip node drain -- sh -c 'echo sleep >/usr/share/front.pl'`)
	const drain = "solevip node drain --yield 0 -- touch /root/updated"
	out := s.run(before.holder, "if "+drain+" 2>&1; then exit 1; fi; test ! -e /root/updated")
	if !strings.Contains(out, "the health check 'front' fails") {
		s.t.Errorf("the drain doesn't name the check:\n%s", out)
	}
	s.expectShop(before.moved().moved())
	s.t.Logf("%s\n%s", out, s.run("arb", "solevip status || true"))
	s.run("arb", "{ solevip status || true; } | sed '/ seen from /q' | grep 'has the drain lock'")
	s.run(before.backup, "cp /root/front.pl /usr/share")
	s.run(before.holder, drain+"; test -e /root/updated")
}

// softRebootPrimary disables the unit, so that no start removes the note of the shutdown's stop.
func (s *site) softRebootPrimary() {
	before := s.awaitPair()
	s.run(before.primary, "systemctl disable "+s.engine.unit)
	s.softReboot(before.primary, drainSoftly)
	s.awaitNoDrain()
	s.expectOneMove(before)
}

// failStartAfterStop has a command fail that, like the package's, comes before those of solevip's drop-in.
func (s *site) failStartAfterStop() {
	standby, unit := s.awaitPair().standby, s.engine.unit
	const isStopped = "{ solevip db status || true; } | grep 'stopped by an operator'"
	s.run(standby, `cd /etc/systemd/system/`+unit+`.d
		printf '[Service]\nExecStartPre=/usr/bin/test ! -e /run/broken\n' >a.conf
		systemctl daemon-reload; systemctl stop `+unit)
	s.await("the stop is reported", func() error { return s.onAll([]string{standby}, isStopped) })
	s.run(standby, "touch /run/broken; if systemctl start "+unit+"; then exit 1; fi")
	s.await("the stop is forgotten", func() error {
		return s.onAll([]string{standby}, "if "+isStopped+"; then exit 1; fi")
	})
	s.run(standby, "rm /run/broken; systemctl reset-failed")
	s.awaitPair()
}

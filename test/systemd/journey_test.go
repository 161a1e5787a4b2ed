// Package systemd follows the README and docs/databases.md on machines as people have them: Debian
// with systemd, its database packages, the .deb, and the file as solevip init wrote it. It types the
// documents' own commands, and measures no times.
package systemd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// journey is the life of a pair, in order. Each step begins where the one before it ended.
var journey = []struct {
	name string
	do   func(*site)
}{
	{"set-up", (*site).setUpPair},
	{"switchover", (*site).switchOver},
	{"kill of the primary's server", (*site).killPrimary},
	{"reboot of the primary", (*site).rebootPrimary},
	{"power cut of the primary", (*site).cutPrimary},
	{"all three off and on", (*site).cutAll},
	{"reinstall on the primary", (*site).reinstallOnPrimary},
	{"reinstall on the standby", (*site).reinstallOnStandby},
	{"stop of a server that is down", (*site).stopWhileDown},
	{"detach", (*site).detach},
	{"removal of the package", (*site).removePackage},
}

// setUpPair follows the README for its own database, and the example of a fenced pair for the others.
func (s *site) setUpPair() {
	if s.engine.kind == nspawn.MariaDB {
		s.typeREADME()
	} else {
		s.protectDatabase()
	}
}

func TestFromTheREADMEToLeaving(t *testing.T) {
	tier.Lab(t)
	for _, kind := range []nspawn.Database{nspawn.MariaDB, nspawn.PostgreSQL} {
		t.Run(string(kind), func(t *testing.T) { playJourney(t, kind) })
	}
}

// TestMySQLFromTheREADMEToLeaving is in the long tier because Debian unstable changes every day.
func TestMySQLFromTheREADMEToLeaving(t *testing.T) {
	tier.Long(t)
	playJourney(t, nspawn.MySQL)
}

func playJourney(t *testing.T, kind nspawn.Database) {
	need.Available(t, nspawn.Available(kind))
	t.Parallel()
	s := newSite(t, engineOf(kind))
	for _, step := range journey {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
			return
		}
	}
}

// TestADatabaseIsAddedLater follows docs/databases.md in a cluster that was set up without one.
// TestSharedArbiterIsAway does the same with PostgreSQL.
func TestADatabaseIsAddedLater(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.MariaDB))
	t.Parallel()
	s := newSite(t, engineOf(nspawn.MariaDB))
	for _, step := range []func(*site){(*site).followREADME, (*site).makePair, (*site).switchOver} {
		s.play(t, step)
	}
}

// makePair follows the numbered steps up to the last. Only db1 knows the application until then.
func (s *site) makePair() {
	s.run("db1", s.engine.createShop)
	s.client = startClient(s.lab, s.engine)
	steps := manual.Blocks(s.t, "docs/databases.md", pairSection, "sh", 4)
	line := databaseLine(s.t, s.engine.kind)
	s.run(nspawn.Client, fmt.Sprintf(`sed -i '/^  orders:/a\%s' orders/solevip.yaml`, line))
	s.show(steps[0])
	s.confirm("db1", steps[1])
	s.confirm("db2", steps[2])
	if p := s.awaitPair(); p.primary != "db1" {
		s.t.Fatalf("%s writes, but db1 had the data", p.primary)
	}
}

func (s *site) switchOver() {
	before := s.awaitPair()
	s.run(before.standby, manual.Blocks(s.t, "docs/databases.md", pairSection, "sh", 4)[3])
	s.expectOneMove(before)
}

// killPrimary kills the primary's server. The group moves, although the unit may restart it at once.
func (s *site) killPrimary() {
	before := s.awaitPair()
	s.run(before.primary, "systemctl kill --kill-whom=main --signal=KILL "+s.engine.unit)
	s.awaitWrites()
	s.expectOneMove(before)
}

func (s *site) rebootPrimary() {
	before := s.awaitPair()
	oldBoot := s.reboot(before.primary)
	s.expectOneMove(before)
	unitLog := s.journal(before.primary, "UNIT="+s.engine.unit, "_BOOT_ID="+strings.ReplaceAll(oldBoot, "-", ""))
	stop := unitLog[max(0, strings.LastIndex(unitLog, "Stopping ")):]
	if !strings.Contains(stop, "Deactivated successfully") || strings.Contains(stop, "KILL") {
		s.t.Errorf("the server did not end in order:\n%s", stop)
	}
	if start := s.journal(before.primary, "UNIT="+s.engine.unit, "-b"); strings.Contains(start, "KILL") {
		s.t.Errorf("the server was killed in its start:\n%s", start)
	}
}

// cutPrimary cuts the primary off. That leaves it an unacknowledged commit, which its next boot
// must set aside.
func (s *site) cutPrimary() {
	s.mayFence = true
	before := s.awaitPair()
	s.must(s.lab.Unplug(before.primary))
	_, _ = s.try(before.primary, "("+s.engine.sql("insert into t values (-1)")+") >/dev/null 2>&1 & sleep 0.3") // a fence may end it
	s.must(s.lab.PowerOff(before.primary))
	s.must(s.lab.Plug(before.primary))
	s.awaitWrites()
	s.expectRows(before.standby)
	s.must(s.lab.PowerOn(before.primary))
	s.expectOneMove(before)
}

// cutAll pulls the cables first, so that no node sees another one fail. Each machine is switched on once.
func (s *site) cutAll() {
	s.mayFence = true
	s.awaitPair()
	for _, act := range []func(string) error{s.lab.Unplug, s.lab.PowerOff, s.lab.Plug, s.lab.PowerOn} {
		for _, node := range s.nodes {
			s.must(act(node))
		}
	}
	s.awaitPair()
}

func (s *site) reinstallOnPrimary() {
	before := s.awaitPair()
	s.reinstall(before.primary)
	s.expectOneMove(before)
}

func (s *site) reinstallOnStandby() {
	before := s.awaitPair()
	s.reinstall(before.standby)
	if after := s.awaitPair(); after != before {
		s.t.Fatalf("the group moved: from %+v to %+v", before, after)
	}
}

const reinstallCommand = "DEBIAN_FRONTEND=noninteractive apt-get install --reinstall -y "

func (s *site) reinstall(node string) {
	s.run(node, reinstallCommand+s.engine.packages)
}

// stopWhileDown has the server end by itself first. No daemon runs meanwhile, which would start it.
func (s *site) stopWhileDown() {
	node, unit := s.awaitPair().standby, s.engine.unit
	s.run(node, "systemctl stop solevip; systemctl kill --kill-whom=main "+unit)
	s.await("the server has ended", func() error { return s.onAll([]string{node}, "systemctl is-active "+unit+" | grep -x inactive") })
	s.run(node, "systemctl stop "+unit+"; systemctl start solevip")
	s.await("the daemon knows the ledger", func() error { return s.onAll([]string{node}, "solevip db role orders") })
	s.await("the stop is reported", func() error { return s.onAll([]string{node}, "solevip db status | grep 'stopped by an operator'") })
	s.run(node, "systemctl is-active "+unit+" | grep -x inactive; systemctl start "+unit)
}

func (s *site) detach() {
	s.last = s.awaitPair()
	steps := manual.Blocks(s.t, "docs/databases.md", "Leaving", "sh", 2)
	s.confirm(s.last.primary, steps[0])
	for _, node := range s.replicas(s.last.primary) {
		s.confirm(node, steps[0])
	}
	s.show(steps[1])
	s.must(s.onAll(s.nodes, "! grep '^    database:' /etc/solevip/solevip.yaml"))
	s.awaitWrites()
	s.expectOrdinaryServers()
}

// removePackage takes the address away, so the client ends here.
func (s *site) removePackage() {
	s.client.stop()
	for _, node := range []string{s.last.standby, s.last.primary, s.third(s.last.primary, s.last.standby)} {
		s.run(node, "apt-get purge -y solevip")
	}
	for _, node := range s.members {
		s.run(node, "systemctl restart "+s.engine.unit)
	}
	s.expectOrdinaryServers()
}

// expectOrdinaryServers checks that the last writer has every row and commits, and that the others are read-only.
func (s *site) expectOrdinaryServers() {
	s.t.Helper()
	s.expectRows(s.last.primary)
	s.run(s.last.primary, s.engine.sql("insert into t select min(n) - 1 from t"))
	for _, node := range s.replicas(s.last.primary) {
		if closed := s.run(node, s.engine.sql(s.engine.isReadOnly)); closed != "1" {
			s.t.Errorf("%s takes writes, too", node)
		}
	}
}

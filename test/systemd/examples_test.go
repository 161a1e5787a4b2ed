package systemd

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

const databaseFlag = " --database mariadb"

var underLease = flag.Bool("systemd.lease", false, "set up the weeks' databases with --protection lease, and no fence device")

// TestExampleWebhookPair types the first of the database examples unchanged, and then cuts the primary off.
func TestExampleWebhookPair(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.MySQL))
	t.Parallel()
	newSite(t, engineOf(nspawn.MySQL)).play(t, func(s *site) {
		hook := s.startWebhook()
		s.typeExample(manual.WebhookPair(t))
		s.run(nspawn.Client, "echo app | "+manual.Quoted(t, manual.Examples, "mysql -h")+" -e 'insert into t values (-2)'")

		t.Log(s.run(nspawn.Client, "echo db1 | "+manual.Quoted(t, manual.Examples, "ssh -t root@db2 solevip fence test")))
		s.await("db1 is back", func() error { return s.onAll([]string{"db2"}, "solevip status | grep '^✓.*db1 can take over'") })
		s.run("db2", "solevip switchover orders")
		t.Log(s.run(nspawn.Client, "echo db2 | "+manual.Quoted(t, manual.Examples, "ssh -t root@db1 solevip fence test")))
		s.awaitNoProblem()

		s.unplugPrimary()
		s.run("arb", "solevip history -o json | grep power-off-verified")
		if got, want := hook.switchedOff(), []string{"db1", "db2", "db1"}; !slices.Equal(got, want) {
			t.Errorf("the webhook switched off %v, want %v", got, want)
		}
	})
}

// TestExampleThreeMembers does the same with the second example.
func TestExampleThreeMembers(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.PostgreSQL))
	t.Parallel()
	threeMembers.newSite(t, throughNodePort(engineOf(nspawn.PostgreSQL))).play(t, func(s *site) {
		s.typeExample(manual.WithoutPowerDevice(t, "postgresql"))
		s.insertWithPsql("-2")
		s.awaitNoProblem()
		s.unplugPrimary()
		s.insertWithPsql("-3")
	})
}

// typeExample types steps 1 to 4 without a pause between them, as someone who pastes them would.
func (s *site) typeExample(steps manual.Steps) {
	s.run("db1", s.engine.createShop)
	s.initAndInstall(steps)
	s.confirm(nspawn.Client, steps.Pair)
	s.expectSuccess(steps.Try)
	s.client = startClient(s.lab, s.engine)
	if p := s.awaitPair(); p.primary != "db2" {
		s.t.Fatalf("%s is the primary after the switchover, want db2", p.primary)
	}
}

// expectSuccess types commands, whose output must have the line that their comment shows.
func (s *site) expectSuccess(commands string) {
	out := s.run(nspawn.Client, commands)
	s.t.Log(out)
	_, success, shown := strings.Cut(commands, "# ✓")
	if success, _, _ = strings.Cut(success, "\n"); !shown || !strings.Contains(out, "✓"+success) {
		s.t.Errorf("the output lacks the manual's line %q", success)
	}
}

// protectDatabase types all steps of an example, and nothing else. Only db1 knows the application
// until then.
func (s *site) protectDatabase() {
	s.expectNoGo()
	s.run("db1", s.engine.createShop)
	steps := s.firstSteps(" --database " + string(s.engine.kind))
	if *underLease {
		steps = steps.UnderLease()
	}
	s.initAndInstall(steps)
	s.confirm(nspawn.Client, steps.Pair)
	s.client = startClient(s.lab, s.engine)
	before := s.awaitPair()
	if before.primary != "db1" {
		s.t.Fatalf("%s writes, but db1 had the data", before.primary)
	}
	s.t.Log(s.run(nspawn.Client, steps.Try))
	s.expectOneMove(before)
	if *underLease {
		s.run("db1", `solevip status -o json | grep '"protection_in_force": *"lease"'`)
	}
	if s.lab.ThreeMembers { // each device was tested from only one of the other members
		s.await("all fence devices count as verified", func() error {
			return s.onAll(s.nodes, "! solevip status | grep fence-device-unverified")
		})
	}
}

// firstSteps are those of the fenced pair, or of the three database servers, with other flags in
// place of the database.
func (s *site) firstSteps(flags string) manual.Steps {
	if s.lab.ThreeMembers {
		return manual.ThreeMembers(s.t, databaseFlag, flags)
	}
	return manual.FencedPair(s.t, databaseFlag, flags)
}

func (s *site) insertWithPsql(row string) {
	s.run(nspawn.Client, "PGPASSWORD=app "+manual.Quoted(s.t, manual.Examples, "psql ")+" -c 'insert into t values ("+row+")'")
}

func (s *site) awaitNoProblem() {
	s.await("a status without problems", func() error { return s.onAll(s.nodes, "solevip status | grep 'Nothing needs attention'") })
}

// unplugPrimary puts the cable back after the failover. The machine must then rejoin by itself.
func (s *site) unplugPrimary() {
	before := s.awaitPair()
	s.must(s.lab.Unplug(before.primary))
	s.awaitWrites()
	s.must(s.lab.Plug(before.primary))
	s.expectOneMove(before)
}

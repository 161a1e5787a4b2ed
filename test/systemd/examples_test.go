//go:build linux

package systemd

import (
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/manual"
	"github.com/solevip/solevip/test/need"
	"github.com/solevip/solevip/test/nspawn"
	"github.com/solevip/solevip/test/tier"
)

// TestREADMEWebhookPair types the README's first example unchanged, and then cuts the primary off.
func TestREADMEWebhookPair(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.MySQL))
	t.Parallel()
	newSite(t, engineOf(nspawn.MySQL)).play(t, func(s *site) {
		hook := s.startWebhook()
		s.typeExample(manual.WebhookPair(t))
		s.run(nspawn.Client, "echo app | "+manual.Quoted(t, "mysql -h")+" -e 'insert into t values (-2)'")

		t.Log(s.run(nspawn.Client, "echo db1 | "+manual.Quoted(t, "ssh -t root@db2 solevip fence test")))
		s.await("db1 is back", func() error { return s.onAll([]string{"db2"}, "solevip status | grep '^✓.*db1 can take over'") })
		s.run("db2", "solevip switchover orders")
		t.Log(s.run(nspawn.Client, "echo db2 | "+manual.Quoted(t, "ssh -t root@db1 solevip fence test")))
		s.awaitNoProblem()

		s.unplugPrimary()
		s.run("arb", "solevip history | grep power-off-verified")
		if got, want := hook.switchedOff(), []string{"db1", "db2", "db1"}; !slices.Equal(got, want) {
			t.Errorf("the webhook switched off %v, want %v", got, want)
		}
	})
}

// TestREADMEThreeMembers does the same with the second example.
func TestREADMEThreeMembers(t *testing.T) {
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
// The output must have the line that the README shows as success.
func (s *site) typeExample(steps manual.Steps) {
	s.run("db1", s.engine.createShop)
	s.initAndInstall(steps)
	s.confirm(nspawn.Client, steps.Pair)
	out := s.run(nspawn.Client, steps.Try)
	s.t.Log(out)
	_, success, shown := strings.Cut(steps.Try, "# ✓")
	if success, _, _ = strings.Cut(success, "\n"); !shown || !strings.Contains(out, "✓"+success) {
		s.t.Errorf("the output lacks the README's line %q", success)
	}
	s.client = startClient(s.lab, s.engine)
	if p := s.awaitPair(); p.writer != "db2" {
		s.t.Fatalf("%s is the primary after the switchover, want db2", p.writer)
	}
}

func (s *site) insertWithPsql(row string) {
	s.run(nspawn.Client, "PGPASSWORD=app "+manual.Quoted(s.t, "psql ")+" -c 'insert into t values ("+row+")'")
}

func (s *site) awaitNoProblem() {
	s.await("a status without problems", func() error { return s.onAll(s.nodes, "solevip status | grep 'Nothing needs attention'") })
}

// unplugPrimary puts the cable back after the failover. The machine must then rejoin by itself.
func (s *site) unplugPrimary() {
	before := s.awaitPair()
	s.must(s.lab.Unplug(before.writer))
	s.awaitWrites()
	s.must(s.lab.Plug(before.writer))
	s.expectOneMove(before)
}

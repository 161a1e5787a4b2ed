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

// TestPlannedWork follows the runbooks of docs/operation.md while a client writes. Its log has the
// commands' output. TestAnOrdinaryWeek does such work with every database.
func TestPlannedWork(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.MariaDB))
	t.Parallel()
	s := newSite(t, engineOf(nspawn.MariaDB))
	s.play(t, (*site).protectDatabase)
	for _, step := range []struct {
		name string
		do   func(*site)
	}{
		{"patching", (*site).patchEveryNode},
		{"shutdown", (*site).shutDownAndStart},
		{"new member", func(s *site) { s.replaceMember(s.show) }},
		{"new arbiter", (*site).replaceArbiter},
	} {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, (*site).returnToDB1); s.play(t, step.do) }) {
			return
		}
	}
}

// returnToDB1 gives the members the roles with which each runbook begins.
func (s *site) returnToDB1() {
	if s.awaitPair().primary != "db1" {
		s.switchOver()
	}
}

func (s *site) runbook(heading string, blocks int) []string {
	return manual.Blocks(s.t, "docs/operation.md", heading, "sh", blocks)
}

// show types commands on the administrator's machine, and logs their output.
func (s *site) show(commands string) {
	s.t.Helper()
	s.t.Logf("$ %s\n%s", commands, s.run(nspawn.Client, commands))
}

// repeat is like show, for a command that the administrator repeats until it succeeds.
func (s *site) repeat(command string) {
	s.t.Helper()
	var out string
	s.await(command, func() (err error) { out, err = s.try(nspawn.Client, command); return err })
	s.t.Logf("$ %s\n%s", command, out)
}

func (s *site) expectPair(want pair) {
	s.t.Helper()
	if got := s.awaitPair(); got != want {
		s.t.Errorf("the pair went from %+v to %+v", want, got)
	}
}

func (s *site) patchEveryNode() {
	steps, before := s.runbook("Patching by hand", 2), s.awaitPair()
	check := func(node string) { s.repeat(strings.ReplaceAll(steps[0], "db1", node)) }
	patch := func(node string) {
		if node != "arb" {
			s.reinstall(node)
		}
		s.reboot(node)
		check(node)
	}
	check("db1")
	patch("arb")
	patch("db2")
	s.show(steps[1])
	check("db1")
	patch("db1")
	s.expectOneMove(before)
}

func (s *site) shutDownAndStart() {
	steps := s.runbook("Shutting the cluster down", 5)
	powerOff := func(node, command string) {
		out, err := s.try(nspawn.Client, command) // The shutdown may end the connection.
		s.await(node+" is off", func() error {
			if s.lab.Powered(node) {
				return fmt.Errorf("%s: %v\n%s", command, err, out)
			}
			return nil
		})
	}
	powerOff("db2", steps[0])
	s.show(steps[1])
	powerOff("db1", steps[2])
	powerOff("arb", steps[3])
	for _, node := range []string{"db1", "arb", "db2"} {
		s.must(s.lab.PowerOn(node))
		s.awaitBoot(node)
	}
	s.repeat(steps[4])
	if p := s.awaitPair(); p.primary != "db1" {
		s.t.Errorf("%s has become the primary", p.primary)
	}
}

// loseMachine puts an empty machine in a node's place, and waits until db1 misses the node.
func (s *site) loseMachine(node string) {
	s.must(s.lab.Replace(node))
	s.awaitBoot(node)
	s.says("db1", "solevip status", "no failover is possible")
	s.says("db1", "solevip status", node+" is not responding") // apply refuses while the old lease lasts
}

// replaceMember follows the manual after the loss of the standby's machine. It passes the manual's
// commands for the installation to install.
func (s *site) replaceMember(install func(commands string)) {
	steps, before := s.runbook("Replace a machine", 5), s.awaitPair()
	s.loseMachine("db2")
	s.awaitWrites()
	s.show(steps[0])
	install(steps[1])
	s.expectVoters()
	s.show(steps[2])
	s.confirm(nspawn.Client, steps[3])
	s.repeat(steps[4])
	s.expectPair(before)
}

func (s *site) replaceArbiter() {
	steps, before := s.runbook("Replace an arbiter", 2), s.awaitPair()
	s.loseMachine("arb")
	s.show(steps[0])
	s.expectVoters()
	s.repeat(steps[1])
	s.expectPair(before)
}

package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

var (
	pairWithSpare = layout{members, nodes, nspawn.UpWithSpare}
	grownPair     = layout{members: []string{"db1", "db2", "db3"}, nodes: []string{"db1", "db2", "arb", "db3"}}
)

func TestApplyAddsAndRemovesAMember(t *testing.T) {
	tier.Long(t)
	addAndRemoveMember(t, byApply)
}

func TestAnsibleAddsAndRemovesAMember(t *testing.T) {
	tier.Long(t)
	addAndRemoveMember(t, byPlaybook)
}

// addAndRemoveMember types the manual's steps while a client writes. The member that is removed is
// the synchronous standby.
func addAndRemoveMember(t *testing.T, with tool) {
	t.Parallel()
	for _, e := range engines {
		t.Run(string(e.kind), func(t *testing.T) {
			need.Available(t, nspawn.Available(e.kind))
			t.Parallel()
			s := pairWithSpare.newSiteFor(t, e, with)
			for _, step := range []struct {
				name string
				do   func(*site)
			}{
				{"install", (*site).installPairByHand},
				{"the first run", undisturbed((*site).adoptFiles)},
				{"add", undisturbed((*site).addMember)},
				{"refused removals", undisturbed((*site).refuseRiskyRemovals)},
				{"the primary stays", (*site).refuseToRemovePrimary},
				{"remove", undisturbed((*site).removeMember)},
			} {
				if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
					return
				}
			}
		})
	}
}

// undisturbed fails a step in which the group moves, or a write fails.
func undisturbed(step func(*site)) func(*site) {
	return func(s *site) {
		before := s.awaitPair()
		s.client.takeDisturbance()
		step(s)
		after, noticed := s.awaitPair(), s.client.takeDisturbance()
		s.t.Logf("the longest write took %v", noticed.longest)
		if after.primary != before.primary || after.epoch != before.epoch || noticed.errors > 0 {
			s.t.Errorf("the group went from %+v to %+v, and %d writes failed", before, after, noticed.errors)
		}
	}
}

func (s *site) installPair() { s.pairBy(s.firstSteps(" --database " + string(s.engine.kind))) }

func (s *site) installPairByHand() {
	s.pairBy(s.firstSteps(" --database "+string(s.engine.kind)).ByHand(s.t, s.nodes...))
	s.run("db1", "solevip fence test db2")
	s.run("db2", "solevip fence test db1")
}

// pairBy makes db1 the primary.
func (s *site) pairBy(steps manual.Steps) {
	s.run("db1", s.engine.createShop)
	s.initAndInstall(steps)
	s.confirm(nspawn.Client, steps.Pair)
	s.client = startClient(s.lab, s.engine)
	s.awaitPair()
}

// countedSteps returns a section's blocks, each of which must be one command.
func (s *site) countedSteps(heading string, count int) []string {
	steps := s.runbook(heading, count)
	for _, step := range steps {
		if strings.ContainsAny(strings.NewReplacer("\\\n", "", `\;`, "").Replace(step), "\n;&|") {
			s.t.Fatalf("this is more than one command: %s", step)
		}
	}
	return steps
}

// expectFailure runs a tool's command, which may take longer than other commands.
func (s *site) expectFailure(command, reason string) {
	s.t.Helper()
	if out, err := s.lab.Run(s.ctx, nspawn.Client, command); err == nil || !strings.Contains(out, reason) {
		s.t.Fatalf("want a failure with %q:\n%s", reason, out)
	} else if s.tool == byApply {
		s.t.Logf("$ %s\n%s", command, out)
	}
}

func (s *site) expectSuccessWith(command, text string) {
	s.t.Helper()
	if out, err := s.lab.Run(s.ctx, nspawn.Client, command); err != nil || !strings.Contains(out, text) {
		s.t.Fatalf("want a success with %q:\n%s", text, out)
	} else if s.tool == byApply {
		s.t.Logf("$ %s\n%s", command, out)
	}
}

// adoptFiles begins with folders that lack an edit which was made on the nodes.
func (s *site) adoptFiles() {
	s.must(s.onAll(s.nodes, "echo '# by hand' >>/etc/solevip/solevip.yaml; solevip reload"))
	command := s.withTool(s.changeCommand(), s.nodes)
	s.expectFailure(command, s.choose("--move-edits-aside", "solevip_overwrite"))
	s.run(nspawn.Client, "scp root@db1:/etc/solevip/solevip.yaml orders/")
	s.expectSuccessWith(command, "")
}

// testsRefusals limits the runs that don't depend on the database to one engine.
func (s *site) testsRefusals() bool { return s.engine.kind == nspawn.PostgreSQL }

// whileCutOff takes the nodes' routes to some addresses away.
func (s *site) whileCutOff(nodes []string, addresses string, do func()) {
	s.must(s.onAll(nodes, "for a in "+addresses+"; do ip route add unreachable $a; done"))
	do()
	s.must(s.onAll(nodes, "for a in "+addresses+"; do ip route del unreachable $a; done"))
}

// pasteEntries is an editor that adds the entries which init has printed.
const pasteEntries = `editor() {
	grep '^    db3:' /mnt/printed >node
	sed -n '/^  db3:/,/^$/p' /mnt/printed >devices
	sed -i -e '/^  nodes:/r node' -e '/^fencing:/r devices' $1
}
`

func (s *site) addMember() {
	steps := s.countedSteps("Adding a node", 4)
	s.run(nspawn.Client, "cp orders/solevip.yaml pair.yaml")
	printed := s.run(nspawn.Client, "echo "+nspawn.BMCPassword+" | "+steps[0])
	s.t.Log(printed)
	for _, step := range steps[1:] {
		if !strings.Contains(printed, step) {
			s.t.Errorf("init doesn't print the manual's %q", step)
		}
	}
	s.must(os.WriteFile(filepath.Join(s.lab.Shared(), "printed"), []byte(printed), 0o644))
	s.run(nspawn.Client, pasteEntries+steps[1])
	add := s.withTool(steps[2], grownPair.nodes)

	s.run(nspawn.Client, "mv orders/db1/solevip.yaml link; cp pair.yaml orders/db1/solevip.yaml")
	s.expectFailure(s.withTool(steps[2]+" --force", grownPair.nodes),
		s.choose("orders/db1/solevip.yaml differ", "The copies of solevip.yaml in orders differ"))
	s.run(nspawn.Client, "mv link orders/db1/solevip.yaml")
	joined := s.choose("db3: waiting until it votes", "WARNING: 4 voters")
	if s.testsRefusals() {
		s.run(nspawn.Client, "sed -i s/10.0.0.8/10.0.0.88/ orders/solevip.yaml")
		s.expectFailure(add, "have the address 10.0.0.88")
		s.run(nspawn.Client, "sed -i s/10.0.0.88/10.0.0.8/ orders/solevip.yaml")
		failedTest := s.choose("fence test db3", `"fence", "test", "db3"`)
		s.whileCutOff(members, "10.1.0.8", func() { s.expectFailure(add, failedTest) })
		s.says("db1", "solevip status", "fence-device-unverified")
		s.expectSuccessWith(add, s.choose("db3: testing its fence", "changed: [db3 -> db")) // only that is left to do
	} else {
		s.expectSuccessWith(add, joined)
	}
	s.must(s.onAll(s.nodes, "grep 'by hand' /etc/solevip/solevip.yaml"))
	s.run("db1", "solevip cluster remove db3") // as if the run had been interrupted before its last step
	s.expectSuccessWith(add, joined)
	s.run("db3", "if ls /etc/systemd/system/*/solevip.conf; then exit 1; fi") // db init has not run
	s.confirm(nspawn.Client, steps[3])
	s.layout = grownPair
	s.awaitPair()
	s.expectVoters()
}

func (s *site) expectVoters() {
	s.t.Helper()
	want := "the voters are " + strings.Join(slices.Sorted(slices.Values(s.nodes)), ", ")
	if got := s.run("db1", "solevip cluster add db1"); !strings.HasSuffix(got, want) {
		s.t.Errorf("got %q, want %q", got, want)
	}
}

// removalSteps edits the file, and returns the command of apply.
func (s *site) removalSteps() string {
	steps := s.countedSteps("Removing a node", 2)
	s.run(nspawn.Client, "editor() { cp pair.yaml $1; }\n"+steps[0])
	return steps[1]
}

// refuseRiskyRemovals expects db3 to be left running each time.
func (s *site) refuseRiskyRemovals() {
	if !s.testsRefusals() {
		return
	}
	step := s.removalSteps()
	remove := s.withTool(step, s.nodes)
	s.run(nspawn.Client, "mkdir old; touch old/solevip_0.1.0_"+runtime.GOARCH+".deb")
	s.expectFailure(remove+s.choose(" --package old/*", " -e solevip_packages=old"),
		s.choose("can't be installed", "but the package is 0.1.0"))

	s.run(nspawn.Client, "cp -a orders billing; sed -i 's/^  name: orders/  name: billing/' billing/solevip.yaml")
	s.expectFailure(s.withTool(strings.Replace(step, "orders", "billing", 1)+" --force", s.nodes),
		s.choose("belongs to the cluster orders, and not to billing",
			"db3 belongs to the cluster orders, not to billing"))

	s.whileCutOff([]string{"arb"}, "10.0.0.5 10.0.0.6 10.0.0.8", func() {
		s.await("arb is silent", func() error { return s.onAll(members[:1], "solevip status | grep 'arb is not responding'") })
		s.expectFailure(remove, s.choose("the cluster can't spare a node", "Stopping db3 could cost the quorum"))
	})
	s.await("arb votes again", func() error { // The warning of four voters stays.
		return s.onAll(s.nodes, `solevip status --require-failover; ! solevip status -o json | grep -e voter-unreachable -e '"silent"'`)
	})

	s.run("db1", "solevip node standby db2 --reason test")
	s.expectFailure(remove, "no other member could take over orders")
	s.run("db1", "solevip node online db2")
	s.run("db3", "systemctl is-active solevip; systemctl is-active "+s.engine.unit)
}

// refuseToRemovePrimary leaves db3 as the synchronous standby.
func (s *site) refuseToRemovePrimary() {
	s.run("db1", "solevip switchover orders --to db3")
	before := s.awaitPair()
	s.expectFailure(s.withTool(s.removalSteps()+" --force", s.nodes), "db3 is the holder or the primary of orders")
	if after := s.awaitPair(); after.primary != "db3" || after.epoch != before.epoch {
		s.t.Fatalf("the group went from %+v to %+v", before, after)
	}
	s.run("db1", "solevip switchover orders --to db1")
	s.awaitPair()
	s.run("db1", "solevip node standby db2 --reason test")
	s.await("db3 is the standby", func() error {
		if p, err := s.pairAt("db1"); err != nil || p.standby != "db3" {
			return fmt.Errorf("%+v, %v", p, err)
		}
		return nil
	})
	s.run("db1", "solevip node online db2")
}

func (s *site) removeMember() {
	s.expectSuccessWith(s.withTool(s.removalSteps(), s.nodes), "")
	s.layout = pairWithSpare
	s.expectVoters()
	s.reboot("db3")
	s.run("db3", "if systemctl is-active solevip "+s.engine.unit+"; then exit 1; fi; apt-get remove -y solevip")
	if s.engine.kind == nspawn.PostgreSQL {
		s.await("only db2's slot is left", func() error {
			return s.onAll(members[:1], "test $(cd /; "+s.engine.sql("select count(*) from pg_replication_slots")+") = 1")
		})
	}
	s.awaitNoProblem()
}

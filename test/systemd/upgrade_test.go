package systemd

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/published"
	"github.com/solevip/solevip/test/kit/tier"
)

// release is a published version, whose package is built by its own script.
type release struct {
	published.Release
	deb func() ([]byte, error)
}

// Release 0.1.0 had no package.
var (
	release020 = newRelease(published.V020)
	release030 = newRelease(published.V030)
	release040 = newRelease(published.V040)
	release050 = newRelease(published.V050)
)

func newRelease(r published.Release) release {
	return release{r, sync.OnceValues(r.Deb)}
}

func TestApplyUpgradesAPair(t *testing.T) {
	tier.Long(t)
	upgradePair(t, byApply)
}

func TestAnsibleUpgradesAPair(t *testing.T) {
	tier.Long(t)
	upgradePair(t, byPlaybook)
}

// upgradePair begins with a database pair that a published release has set up. A client writes
// throughout. A cluster that is older than 0.5.0 must be stopped, and the playbook's user then
// upgrades it by hand.
func upgradePair(t *testing.T, with tool) {
	t.Parallel()
	for _, e := range engines {
		for name, play := range map[string]func(*site){
			"from 0.2.0": func(s *site) {
				s.pairOfRelease(release020)
				s.stopAndUpgrade(release020)
				for _, member := range members { // as the changelog says
					s.confirm(member, "solevip db init orders")
				}
				s.switchOver()
			},
			"from 0.3.0": func(s *site) { s.upgradeAndFailOver(release030) },
			"from 0.4.0": func(s *site) { s.upgradeAndFailOver(release040) },
			"from 0.5.0": (*site).upgradeAndOperate,
			"with faults": func(s *site) {
				s.pairOfRelease(release050)
				s.upgradeWithBrokenStandby()
			},
		} {
			t.Run(string(e.kind)+"/"+name, func(t *testing.T) {
				need.Available(t, nspawn.Available(e.kind))
				release020.Need(t)
				t.Parallel()
				s, began := pairAndArbiter.newSiteFor(t, e, with), time.Now()
				defer func() {
					if t.Failed() {
						s.report(began)
					}
				}()
				play(s)
			})
		}
	}
}

func (s *site) upgradeAndFailOver(from release) {
	s.pairOfRelease(from)
	s.stopAndUpgrade(from)
	s.cutPrimary()
}

// stopAndUpgrade first tries the package beside the running daemons, which it must leave alone.
func (s *site) stopAndUpgrade(from release) {
	const install = "DEBIAN_FRONTEND=noninteractive dpkg -i /mnt/new.deb"
	s.awaitLedgerVersion(from.Ledger)
	before := s.awaitPair()
	s.run(nspawn.Client, "cp solevip_*.deb /mnt/new.deb")
	old := s.statusAt(before.primary).Version
	s.must(s.onAll(nodes, "{ "+install+" 2>&1 || true; } | grep 'not installed, because the running daemon'"))
	if s.tool == byApply {
		s.expectFailure(s.upgradeCommand(), "the running daemon")
	}
	// dpkg then calls the old package's script, which reloads its daemon. That must move nothing.
	s.expectPair(before)
	for _, node := range nodes {
		installed, runs := s.run(node, "solevip version"), s.statusAt(node).Version
		if runs != old || !strings.Contains(installed, old) {
			s.t.Errorf("after the refusal %s has %q and runs %s, want %s", node, installed, runs, old)
		}
	}
	for _, node := range []string{before.standby, before.primary, "arb"} {
		s.run(node, "systemctl stop solevip")
	}
	if s.tool == byApply {
		s.deploy(s.upgradeCommand() + " --force")
	} else {
		s.must(s.onAll(nodes, install))
		s.must(s.onAll(nodes, "systemctl start --no-block solevip"))
	}
	s.awaitWrites()
	s.expectUpgraded(s.awaitPair()) // the standby may have started first, and is then the primary
}

// upgradeAndOperate upgrades a pair of 0.5.0 under sysbench or pgbench, and then works with it.
func (s *site) upgradeAndOperate() {
	t, w := s.t, &week{site: s}
	defer func() { s.t = t }()
	s.pairOfRelease(release050)
	s.awaitLedgerVersion(6)
	w.startWorkload()
	defer w.load.reader.stop()
	w.checkWorkload()
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"upgrade", func() { w.unnoticed("the upgrade", s.upgradeWithoutNewProblems); s.expectSafeSettings() }},
		{"commands of the status", s.runCommandsAfterUpgrade},
		{"failover", func() { s.cutPrimary(); s.switchOver(); s.expectSafeSettings(); s.expectVerified() }},
		{"certificates", func() { withAddressUp((*site).renewCertificates)(s) }},
		{"new machine", func() { s.replaceByTool(); s.switchOver() }},
	} {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, func(*site) { w.do(step.do) }) }) {
			return
		}
	}
}

// stepsAfterUpgrade are the problems with which an upgraded pair asks for a command.
var stepsAfterUpgrade = []api.Code{problem.DatabaseOpenEverywhere, problem.ReplicationUnprotected, problem.SignalOff}

// runCommandsAfterUpgrade types the commands that the status prints, on the standby first. A
// restart of MariaDB's primary moves the group, so the last step moves it back.
func (s *site) runCommandsAfterUpgrade() {
	before := s.awaitPair()
	for _, code := range stepsAfterUpgrade {
		for _, node := range []string{before.standby, before.primary} {
			for _, p := range s.statusAt(node).Problems {
				if p.Code == code && p.RunOn == node {
					s.confirm(node, p.Command)
					s.awaitPair()
				}
			}
		}
	}
	s.await("nothing needs attention", func() error {
		return s.onAll(nodes, "solevip status | tee /dev/stderr | grep 'Nothing needs attention'")
	})
	s.expectVerified()
	if s.awaitPair().primary != before.primary {
		s.switchOver()
	}
}

// expectVerified waits until the standby replicates from a primary that it has verified.
func (s *site) expectVerified() {
	standby := s.awaitPair().standby
	var check string
	switch s.engine.kind {
	case nspawn.PostgreSQL:
		check = s.engine.sql("select conninfo from pg_stat_wal_receiver") + " | grep channel_binding=require"
	case nspawn.MariaDB:
		check = `mariadb -e 'SHOW SLAVE STATUS\G' | grep -cE 'IO_Running: Yes|Verify_Server_Cert: Yes' | grep -x 2`
	default:
		check = `mysql -Ee 'SHOW REPLICA STATUS' | grep -cE 'IO_Running: Yes|CA_File: .*solevip-trust-' | grep -x 2`
	}
	s.await(standby+" verifies the primary", func() error { return s.onAll([]string{standby}, check) })
}

// expectSafeSettings checks what solevip sets on running MariaDB servers, without db init.
func (s *site) expectSafeSettings() {
	if s.engine.kind != nspawn.MariaDB {
		return
	}
	p := s.awaitPair()
	query := s.engine.sql("select concat(@@global.binlog_format, @@global.tx_read_only + 0)")
	for node, want := range map[string]string{p.primary: "ROW0", p.standby: "ROW1"} {
		s.await(node+" has "+want, func() error { return s.onAll([]string{node}, query+" | grep -x "+want) })
	}
}

func (s *site) awaitLedgerVersion(version int) {
	s.t.Helper()
	s.await(fmt.Sprint("ledger version ", version), func() error {
		return s.onAll(nodes, fmt.Sprintf(`solevip ledger export | grep -E '"version": *%d\b'`, version))
	})
}

// share makes a release's package available on all machines as /mnt/solevip_test.deb.
func (s *site) share(r release) {
	deb, err := r.deb()
	s.must(err)
	s.must(os.WriteFile(filepath.Join(s.lab.Shared(), "solevip_test.deb"), deb, 0o644))
}

// pairOfRelease sets a pair up by hand, with db1 as the primary. Then it gives the administrator's
// machine the package under test, which has apply and the playbook.
func (s *site) pairOfRelease(r release) {
	s.run(nspawn.Client, "cp /mnt/solevip_test.deb /tmp/new.deb")
	s.share(r)
	steps := manual.FencedPair(s.t, databaseFlag, " --database "+string(s.engine.kind)).ByHand(s.t, nodes...)
	if r.Release == published.V020 { // It has neither that flag nor a unit for arbiters.
		steps.Init = manual.FencedPair(s.t, databaseFlag, "").Init
		steps.Install = strings.ReplaceAll(steps.Install, "solevip-arbiter", "solevip")
		steps.Init += fmt.Sprintf("\nsed -i '/^  orders:/a\\%s' orders/*/solevip.yaml", databaseLine(s.t, s.engine.kind))
	}
	s.run("db1", s.engine.createShop)
	if r.Release == published.V020 && s.engine.kind == nspawn.MariaDB { // Its db init hangs with socket activation.
		s.must(s.onAll(members, "systemctl stop mariadb.socket mariadb; systemctl mask mariadb.socket; systemctl start mariadb"))
	}
	s.initAndInstall(steps)
	s.await("a quorum", func() error { return s.onAll(nodes, `solevip status -o json | grep '"quorum": true'`) })
	s.client = startClient(s.lab, s.engine)
	for _, member := range members { // In 0.2.0 it must be repeated if the daemon restarts the server meanwhile.
		s.await("db init succeeds", func() error { return s.onAll([]string{member}, "yes | solevip db init orders") })
		s.awaitWrites()
	}
	s.awaitPair()
	s.run("db1", "solevip fence test db2")
	s.run("db2", "solevip fence test db1")
	s.run(nspawn.Client, fmt.Sprintf(`apt-get install -y /tmp/new.deb; rm solevip_*.deb
		mv /tmp/new.deb solevip_$(dpkg-deb --field /tmp/new.deb Version | tr "~+" ..)_%s.deb`, runtime.GOARCH))
}

// beforeInstall has apt run commands on a node just before it installs a package. At that moment the
// tool has finished with the earlier nodes, and has found the cluster healthy.
func (s *site) beforeInstall(node, commands string) {
	s.must(os.WriteFile(filepath.Join(s.lab.Shared(), node+".sh"), []byte(commands), 0o644))
	s.run(node, fmt.Sprintf(`echo 'DPkg::Pre-Invoke {"sh /mnt/%s.sh || true";};' >/etc/apt/apt.conf.d/test`, node))
}

// upgradeInOneRun also reads the status on every node while the releases are mixed.
func (s *site) upgradeInOneRun() {
	before := s.awaitPair()
	for _, member := range members {
		s.beforeInstall(member, `for node in db1 db2 arb; do
			ssh -n $node "solevip status -o json >/mnt/$(hostname)-$node.json; solevip version; solevip status; solevip db status"
		done >/mnt/$(hostname).txt 2>&1`)
	}
	s.deploy(s.upgradeCommand())
	version := s.run(nspawn.Client, "dpkg-deb --field solevip_*.deb Version")
	for member, upgraded := range map[string][]string{"db2": {"arb"}, "db1": {"arb", "db2"}} {
		s.t.Logf("before the upgrade of %s:\n%s", member, s.run(member, "rm /etc/apt/apt.conf.d/test; cat /mnt/"+member+".txt"))
		for _, node := range nodes {
			var status api.Status
			s.must(json.Unmarshal([]byte(s.run(node, "cat /mnt/"+member+"-"+node+".json")), &status))
			g := status.Groups[0]
			ready := g.Verdict.State == api.StateReady
			if (status.Version == version) != slices.Contains(upgraded, node) || !g.Held || !ready || g.Database.Standby != before.standby {
				s.t.Errorf("before the upgrade of %s, %s runs %s and reports %+v, %+v", member, node, status.Version, g.Verdict, g.Database)
			}
		}
	}
	s.expectUpgraded(before)
}

func (s *site) expectUpgraded(before pair) {
	version := s.run(nspawn.Client, "dpkg-deb --field solevip_*.deb Version")
	s.await("a failover is possible", func() error { return s.onAll(nodes, "solevip status --require-failover") })
	for _, node := range nodes {
		if got := s.statusAt(node).Version; got != version {
			s.t.Errorf("%s runs %s, want %s", node, got, version)
		}
		s.t.Logf("%s after the upgrade:\n%s", node, s.run(node, "solevip status; solevip db status || true"))
	}
	s.awaitLedgerVersion(arbiter.Version)
	if cuts := s.powerCuts(); cuts > 0 {
		s.t.Errorf("the power was cut %d times", cuts)
	}
	s.expectPair(before)
}

func (s *site) upgradeWithoutNewProblems() {
	s.await("a failover is possible", func() error { return s.onAll(nodes, "solevip status --require-failover") })
	known := s.problems()
	s.upgradeInOneRun()
	time.Sleep(time.Minute) // The slowest checks of a database server run this often.
	s.await("no new problem", func() error {
		for key, text := range s.problems() {
			code, _, _ := strings.Cut(key, " ")
			if known[key] == "" && !slices.Contains(stepsAfterUpgrade, api.Code(code)) {
				return fmt.Errorf("%s: %s", key, text)
			}
		}
		return nil
	})
}

// problems has the text of everything that any node reports, by a key that doesn't depend on the words.
func (s *site) problems() map[string]string {
	all := map[string]string{}
	for _, node := range nodes {
		status := s.statusAt(node)
		for _, p := range status.Problems {
			all[fmt.Sprintf("%s about %s", p.Code, p.Node)] = p.What
		}
		for i, warning := range status.Configuration.Warnings {
			all[fmt.Sprintf("configuration warning %d on %s", i, node)] = warning
		}
		if server := status.Groups[0].Database.Server; server != nil {
			for _, p := range server.Problems {
				all[fmt.Sprintf("%s about %s", p.Code, node)] = p.Text
			}
		}
	}
	return all
}

// upgradeWithBrokenStandby has the standby's server fail before the upgrade, and during it.
func (s *site) upgradeWithBrokenStandby() {
	refuses := func(node, wait, byApplySays, byPlaybookSays string) {
		if s.tool == byApply {
			s.expectFailure(s.upgradeCommand(), byApplySays)
		} else {
			s.failingPlaybook("-e solevip_wait="+wait, node, byPlaybookSays+": orders can't fail over")
		}
	}
	before := s.awaitPair()
	dropIn := "/etc/systemd/system/" + s.engine.unit + ".d/zz-broken.conf"
	fail := fmt.Sprintf(`printf '[Service]\nExecStartPre=/bin/false\n' >%s; systemctl daemon-reload; systemctl kill --signal=KILL %s || true`, dropIn, s.engine.unit)
	repair := func() {
		s.run("db2", fmt.Sprintf("rm -f /etc/apt/apt.conf.d/test %s; systemctl daemon-reload; systemctl reset-failed; systemctl start --no-block %s", dropIn, s.engine.unit))
		s.await("db2 is the synchronous standby", func() error { _, err := s.pairAt("db1"); return err })
	}
	s.run("db2", fail)
	s.await("the primary has no standby", func() error { return s.onAll(nodes, `! solevip status -o json | grep '"partner":'`) })
	s.toolLeaves(nodes, func() { refuses("arb", "2", "the cluster can't spare a node", "This node was not changed") })
	repair()

	s.beforeInstall("db2", fail)
	s.toolLeaves([]string{"db1"}, func() {
		refuses("db2", "30", "db2 has the new package, but", "This node was changed, and now")
	})
	repair()

	s.deploy(s.upgradeCommand())
	s.expectUpgraded(before)
}

// toolLeaves checks that a run neither installs the package on these nodes nor reloads them.
func (s *site) toolLeaves(untouched []string, run func()) {
	state := func() (all []string) {
		for _, node := range untouched {
			all = append(all, s.run(node, "solevip version"), s.statusAt(node).Configuration.Since)
		}
		return all
	}
	before := state()
	run()
	if after := state(); !slices.Equal(before, after) {
		s.t.Errorf("%v changed from %q to %q", untouched, before, after)
	}
}

// renewCertificates renews the authority and all nodes, and deploys that in one run.
func (s *site) renewCertificates() {
	steps := s.runbook("Certificates", 2)
	s.t.Log(s.run(nspawn.Client, steps[1]))
	renewed := func(node string) string { return s.run(nspawn.Client, "cat orders/ca/"+node+".crt") }
	s.t.Log(s.run(nspawn.Client, steps[0]))
	for _, node := range nodes {
		if s.presentedCertificate(node) == renewed(node) {
			s.t.Fatalf("the certificate of %s has not changed", node)
		}
	}
	if s.tool == byApply {
		s.applyDirectory()
	} else {
		s.playbook("--diff")
	}
	for _, node := range nodes {
		if s.presentedCertificate(node) != renewed(node) {
			s.t.Errorf("%s doesn't present the renewed certificate", node)
		}
		if s.run(node, "cat /etc/solevip/ca.crt") != renewed("ca") {
			s.t.Errorf("%s doesn't have the authority's renewed certificate", node)
		}
	}
}

// presentedCertificate returns, as PEM, the certificate on a daemon's cluster port.
func (s *site) presentedCertificate(node string) string {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(s.run(nspawn.Client, "cat orders/ca/ca.crt")))
	machine := s.lab.Machine(node)
	raw, err := dialerIn(s.lab.Namespace(nspawn.Client))(s.ctx, "tcp", machine.Address()+":7420")
	s.must(err)
	conn := tls.Client(raw, &tls.Config{RootCAs: roots, ServerName: node})
	defer conn.Close()
	s.must(conn.HandshakeContext(s.ctx))
	return strings.TrimSpace(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: conn.ConnectionState().PeerCertificates[0].Raw})))
}

func (s *site) replaceByTool() {
	s.replaceMember(func(command string) {
		if s.tool == byApply {
			s.show(command)
		} else {
			s.playbook("--limit db2 -e solevip_force=true")
		}
	})
	s.await("a failover is possible", func() error { return s.onAll(nodes, "solevip status --require-failover") })
}

package systemd

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	nextVersion = "99.0.0"
	// wrongPassword is a secret like the right one: no output may have either.
	wrongPassword = "n0t-the-bmcs"
)

var ansibleVersion = flag.String("systemd.ansible", "2.14", "run the playbook with this ansible-core: 2.14 or 2.19")

// ansibleExtras returns what a site needs beside [nspawn.Ansible] for the chosen version.
func ansibleExtras(t *testing.T) []nspawn.Database {
	if *ansibleVersion != "2.19" {
		return nil
	}
	need.Available(t, nspawn.Available(nspawn.NewAnsible))
	return []nspawn.Database{nspawn.NewAnsible}
}

// TestAnsible types the command of docs/install.md again and again. After the installation the
// address must stay where it is, whether a run succeeds or fails.
func TestAnsible(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.Ansible))
	t.Parallel()
	s := newSite(t, engine{kind: nspawn.Ansible, unit: "ssh.service"})
	for _, step := range []struct {
		name string
		do   func(*site)
	}{
		{"install", (*site).installByPlaybook},
		{"second run", withAddressUp((*site).repeatPlaybook)},
		{"a mistake in the file", withAddressUp((*site).deployMistake)},
		{"a refused reload", withAddressUp((*site).deployToExposedNode)},
		{"upgrade", withAddressUp((*site).upgradeByPlaybook)},
		{"a change that costs the failover", withAddressUp((*site).deployWrongPassword)},
		{"a file that was edited on a node", withAddressUp((*site).deployOverEdit)},
	} {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
			return
		}
	}
}

// TestAnsibleDeploysAFenceScript has the daemons run a script that reads a file of its own.
func TestAnsibleDeploysAFenceScript(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.Ansible))
	t.Parallel()
	newSite(t, engine{kind: nspawn.Ansible, unit: "ssh.service"}).play(t, func(s *site) {
		s.run(nspawn.Client, `printf '#!/bin/sh\ngrep -qx "$1" /etc/solevip/outlets || exit 1\n' >pdu.sh; seq 2 >outlets`)
		s.initForPlaybook(" --script pdu.sh --script-args db1=1,db2=2 --script-files outlets")
		s.playbook("")
		s.run("db1", "solevip fence test db2 | grep -F /etc/solevip/pdu.sh | grep -w on")
		s.repeatPlaybook()
	})
}

// TestAnsibleWithThreeMembers has a run break one replica. It must stop there, although the other
// one can still take over.
func TestAnsibleWithThreeMembers(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.Ansible))
	need.Available(t, nspawn.Available(nspawn.PostgreSQL))
	t.Parallel()
	threeMembers.newSite(t, engineOf(nspawn.PostgreSQL), nspawn.Ansible).play(t, func(s *site) {
		s.run("db1", s.engine.createShop)
		s.initForPlaybook(" --database postgresql")
		s.playbook("")
		s.confirm(nspawn.Client, manual.ThreeMembers(t).Pair)
		s.client = startClient(s.lab, s.engine)
		before := s.awaitPair()

		s.run(nspawn.Client, "sed -i s/:9420/:9421/ orders/solevip.yaml")
		s.run("db2", "systemd-run --unit=fault --path-property=PathChanged=/etc/solevip/solevip.yaml systemctl stop "+s.engine.unit)
		s.toolLeaves([]string{"db1", "db3"}, func() {
			s.failingPlaybook("-e solevip_wait=10", "db2", "db2 no longer replicates orders")
		})
		s.run("db2", "systemctl stop fault.path; systemctl start "+s.engine.unit)
		s.playbook("")
		s.must(s.onAll(s.nodes, "curl -fsS 127.0.0.1:9421/metrics"))
		if after := s.awaitPair(); after.epoch != before.epoch {
			t.Errorf("the group went from %+v to %+v", before, after)
		}
	})
}

// initForPlaybook does an example's first step, with other flags in place of the database.
func (s *site) initForPlaybook(flags string) { s.initBesidePackage(s.firstSteps(flags)) }

func (s *site) installByPlaybook() {
	s.initForPlaybook("")
	s.run(nspawn.Client, "cp -a orders good")
	s.playbook("--diff -v")

	s.run("db1", "solevip status --require-failover")
	s.run(nspawn.Client, "ping -c 1 -w 60 "+address)
	s.run("arb", "systemctl is-enabled solevip-arbiter; systemctl is-active solevip-arbiter")
	s.must(s.onAll(members, "test $(systemctl is-enabled solevip) = enabled"))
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
}

func (s *site) repeatPlaybook() {
	before := s.footprints()
	if out := s.playbook(""); strings.Count(out, " changed=0 ") != len(nodes) {
		s.t.Errorf("it reports changes:\n%s", out)
	}
	s.expectUntouched(before, nodes...)
}

// deployMistake has a new package ready, too. It must not be installed.
func (s *site) deployMistake() {
	s.offerNextVersion()
	before := s.footprints()
	s.run(nspawn.Client, "sed -i 's/vrid:/virid:/' orders/solevip.yaml")
	s.failingPlaybook("", "arb", "virid")
	s.expectUntouched(before, nodes...)
	s.restoreFolders()
}

// deployToExposedNode passes the check, which doesn't look at the state directory. So the package is
// installed, and only the reload is refused.
func (s *site) deployToExposedNode() {
	const files = "cd /etc/solevip; sha256sum *"
	before, former := s.footprints(), s.run("arb", files)
	s.run(nspawn.Client, "sed -i 's/127.0.0.1:9420/127.0.0.1:9421/' orders/solevip.yaml; cp -a orders/. good")
	s.run("arb", "chmod o+w /var/lib/solevip")
	s.failingPlaybook("", "arb", `"refused"`)
	s.run("arb", "chmod o-w /var/lib/solevip; solevip version | grep -F "+nextVersion)
	if now := s.run("arb", files); now != former {
		s.t.Errorf("arb had the files\n%s\nand has\n%s", former, now)
	}
	s.expectUntouched(before, members...)
}

// upgradeByPlaybook finishes what the failed run began. The inventory lists the holder before the arbiter.
func (s *site) upgradeByPlaybook() {
	before := s.footprints()
	if out := s.playbook("--check --diff"); strings.Count(out, " changed=1 ") != len(nodes) {
		s.t.Errorf("the dry run doesn't report a change on each node:\n%s", out)
	}
	s.expectUntouched(before, nodes...)

	s.playbook("")
	holder, backup := s.roles()
	var previous time.Time // when the previous node's daemon began
	for _, node := range []string{"arb", backup, holder} {
		status := s.statusAt(node)
		if status.Version != nextVersion || len(status.Configuration.Refused) > 0 {
			s.t.Errorf("%s runs version %s with %+v", node, status.Version, status.Configuration)
		}
		s.run(node, "curl -fsS -o /dev/null http://127.0.0.1:9421/metrics")
		// The machines share one clock. Between two nodes the playbook lets a ttl pass.
		seconds, err := strconv.ParseFloat(s.run(node, "stat -c %.3Z /usr/sbin/solevip"), 64)
		s.must(err)
		if touched := time.UnixMilli(int64(seconds * 1000)); touched.Before(previous.Add(3 * time.Second)) {
			s.t.Errorf("%s was changed at %v, and the node before it was reloaded at %v", node, touched, previous)
		}
		previous, err = time.Parse(time.RFC3339Nano, status.Configuration.Since)
		s.must(err)
	}
}

// deployWrongPassword passes both the check and the reload.
func (s *site) deployWrongPassword() {
	const briefly = "-v --diff -e solevip_wait=2"
	holder, backup := s.roles()
	before := s.footprints()
	s.run(nspawn.Client, "echo "+wrongPassword+" | tee orders/*/*.pass")
	s.failingPlaybook(briefly, backup, "the fence devices of "+holder+" are not responding")
	s.expectUntouched(before, "arb", holder)

	s.await("no failover is possible", func() error {
		return s.onAll(members, "solevip status --require-failover || code=$?; test $code = 4")
	})
	before = s.footprints()
	s.failingPlaybook(briefly, holder, "This node was not changed: orders can't fail over")
	s.expectUntouched(before, nodes...)

	s.restoreFolders()
	s.playbook("-e solevip_force=true")
	s.expectUntouched(before, "arb", holder)
}

func (s *site) deployOverEdit() {
	s.run("arb", "echo '# by hand' >>/etc/solevip/solevip.yaml")
	before := s.footprints()
	s.failingPlaybook("", "arb", "solevip_overwrite")
	s.expectUntouched(before, nodes...)

	s.playbook("-e solevip_overwrite=true")
	s.run("arb", "grep 'by hand' /etc/solevip/solevip.yaml.*~; ! grep 'by hand' /etc/solevip/solevip.yaml")
	s.expectUntouched(before, members...)
}

// tryPlaybook adds flags to the manual's command, and looks for secrets in its output.
func (s *site) tryPlaybook(flags string) (string, error) {
	s.t.Helper()
	command := s.playbookCommand(s.nodes)
	// A run has no time limit but the test's: on a busy machine it takes many minutes.
	out, err := s.lab.Run(s.ctx, nspawn.Client, command+" "+flags)
	for _, secret := range []string{nspawn.BMCPassword, wrongPassword, "PRIVATE KEY"} {
		if strings.Contains(out, secret) {
			s.t.Errorf("the output has the secret %q:\n%s", secret, out)
		}
	}
	return out, err
}

func (s *site) playbook(flags string) string {
	s.t.Helper()
	out, err := s.tryPlaybook(flags)
	s.must(err)
	return out
}

// failingPlaybook expects a run to fail at one node, and to say why.
func (s *site) failingPlaybook(flags, node, reason string) {
	s.t.Helper()
	out, err := s.tryPlaybook(flags)
	if err == nil || !strings.Contains(out, "fatal: ["+node+"]") || strings.Count(out, " failed=1 ") != 1 || !strings.Contains(strings.ReplaceAll(out, `\`, ""), reason) {
		s.t.Fatalf("want a failure at %s alone, with %q:\n%s", node, reason, out)
	}
}

func (s *site) restoreFolders() { s.run(nspawn.Client, "cp -a good/. orders") }

// offerNextVersion replaces the client's package with one that differs only in its version.
func (s *site) offerNextVersion() {
	build := exec.CommandContext(s.ctx, "go", "build", "-trimpath", "-buildvcs=false", "-tags", "grpcnotrace", "-ldflags", "-s -w -X main.release="+nextVersion,
		"-o", filepath.Join(s.lab.Shared(), "solevip"), "../../cmd/solevip")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		s.t.Fatalf("%v:\n%s", err, out)
	}
	s.run(nspawn.Client, fmt.Sprintf(`dpkg-deb --raw-extract solevip_*.deb next; rm solevip_*.deb
		install /mnt/solevip next/usr/sbin/; sed -i 's/^Version: .*/Version: %s/' next/DEBIAN/control
		dpkg-deb -Znone --build next solevip_%[1]s_%s.deb`, nextVersion, runtime.GOARCH))
}

// footprints has for each node a text that changes with its files, its program and its daemon.
func (s *site) footprints() map[string]string {
	all := map[string]string{}
	for _, node := range nodes {
		all[node] = s.statusAt(node).Configuration.Since + "\n" +
			s.run(node, `find /etc/solevip /usr/sbin/solevip /var/cache -maxdepth 1 -path '*solevip*' -printf '%p %C+\n' | sort`)
	}
	return all
}

func (s *site) expectUntouched(before map[string]string, untouched ...string) {
	s.t.Helper()
	for node, now := range s.footprints() {
		if slices.Contains(untouched, node) && now != before[node] {
			s.t.Errorf("%s was changed from\n%s\nto\n%s", node, before[node], now)
		}
	}
}

func (s *site) statusAt(node string) (status api.Status) {
	s.t.Helper()
	s.must(json.Unmarshal([]byte(s.run(node, "solevip status -o json || true")), &status))
	return status
}

func (s *site) roles() (holder, backup string) {
	if s.statusAt("db1").Groups[0].Holder == "db1" {
		return "db1", "db2"
	}
	return "db2", "db1"
}

// withAddressUp fails a step in which the holder's kernel deletes the address, or the epoch changes.
// The step begins and ends with a failover possible.
func withAddressUp(step func(*site)) func(*site) {
	return func(s *site) {
		healthy := func() api.Group {
			s.await("a failover is possible", func() error { return s.onAll(nodes, "solevip status --require-failover") })
			return s.statusAt("db1").Groups[0]
		}
		before := healthy()
		s.run(before.Holder, "systemd-run --unit addresses -p StandardOutput=truncate:/run/addresses ip -oneline monitor address")
		// Each renewal of the lease is an event.
		s.await("the address is watched", func() error { return s.onAll([]string{before.Holder}, "grep -F "+address+" /run/addresses") })
		step(s)
		if lost := s.run(before.Holder, "systemctl is-active -q addresses; systemctl stop addresses; grep ^Deleted /run/addresses || true"); lost != "" {
			s.t.Errorf("%s lost an address:\n%s", before.Holder, lost)
		}
		if after := healthy(); after.Holder != before.Holder || after.Epoch != before.Epoch {
			s.t.Errorf("the group went from %s in epoch %d to %s in epoch %d", before.Holder, before.Epoch, after.Holder, after.Epoch)
		}
	}
}

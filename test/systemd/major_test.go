package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
)

const majorUpgrade = "A major upgrade"

// installDebian13 installs the packages of [nspawn.NewMariaDB] or [nspawn.NewPostgreSQL].
const installDebian13 = `DEBIAN_FRONTEND=noninteractive apt-get install -y -qq \
	-o Dpkg::Options::=--force-unsafe-io -o Dpkg::Options::=--force-confold /debs/*.deb`

// playUpgrade sets the cluster up, upgrades it while the client writes, and then tries the result.
func (s *site) playUpgrade(t *testing.T, version string, prepare, upgrade func(*site)) {
	for _, step := range []struct {
		name string
		do   func(*site)
	}{
		{"set-up", func(s *site) { prepare(s); s.protectDatabase(); s.returnToDB1() }},
		{"upgrade", upgrade},
		{"result", func(s *site) { s.expectVersion(version) }},
		{"reboot of each node", (*site).rebootEachNode},
		{"failover", (*site).cutPrimary},
		{"rows on each member", func(s *site) { s.expectVersion(version); s.expectRowsEverywhere() }},
	} {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
			return
		}
	}
}

// expectVersion also checks that the upgrade has left no warning behind.
func (s *site) expectVersion(version string) {
	s.awaitPair()
	for _, member := range s.members {
		s.says(member, "solevip db status", "version "+version)
	}
	s.awaitNoProblem()
	s.await("no note about the servers", func() error {
		return s.onAll(s.members, `! solevip doctor | grep -E '\[database-(unit|versions-differ|settings-differ)\]'`)
	})
}

// rebootEachNode takes the primary last, so the group moves once.
func (s *site) rebootEachNode() {
	first := s.awaitPair()
	for _, node := range s.nodes {
		if node == first.primary {
			continue
		}
		s.reboot(node)
		if p := s.awaitPair(); p.epoch != first.epoch {
			s.t.Fatalf("the reboot of %s moved the group from %+v to %+v", node, first, p)
		}
		s.await("a failover is possible", func() error { return s.onAll(s.nodes, "solevip status --require-failover") })
	}
	s.rebootPrimary()
	s.await("a failover is possible", func() error { return s.onAll(s.nodes, "solevip status --require-failover") })
}

func (s *site) expectRowsEverywhere() {
	s.client.stop()
	_, rows, _ := s.client.progress()
	last := s.engine.sql(fmt.Sprint("select n from t where n = ", rows[len(rows)-1])) + " | grep ."
	s.await("the last row on each member", func() error { return s.onAll(s.members, last) })
	for _, member := range s.members {
		s.expectRows(member)
	}
	s.t.Logf("%d acknowledged rows", len(rows))
}

// refuses types a command that must fail, and name each of the texts.
func (s *site) refuses(node, command string, texts ...string) {
	s.t.Helper()
	out, err := s.try(node, command)
	s.t.Logf("%s# %s\n%s", node, command, out)
	for _, text := range texts {
		if err == nil || !strings.Contains(out, text) {
			s.t.Errorf("%s must fail and say %q: %v", command, text, err)
		}
	}
}

// needPrefix skips the test unless a set-up script has installed a server from conda-forge.
func needPrefix(t *testing.T, dir, script string) {
	if _, err := os.Stat(filepath.Join(dir, "complete")); err != nil {
		need.Missing(t, "needs %s; run test/%s", dir, script)
	}
}

// shareDirectory gives all machines a copy of a directory, as /mnt/NAME.
func (s *site) shareDirectory(dir, name string) {
	const script = `cp -al "$0" "$1" 2>/dev/null || { rm -rf "$1"; cp -a "$0" "$1"; }`
	if out, err := exec.Command("sh", "-c", script, dir, filepath.Join(s.lab.Shared(), name)).CombinedOutput(); err != nil {
		s.t.Fatalf("copy %s: %v\n%s", dir, err, out)
	}
}

// newBareSite has machines without the engine's packages.
func (l layout) newBareSite(t *testing.T, e engine) *site {
	s := l.newSite(t, engine{kind: nspawn.None})
	s.engine = e
	return s
}

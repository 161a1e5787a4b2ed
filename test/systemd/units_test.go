package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// buildTests puts a package's test program into /mnt of every machine.
func (s *site) buildTests(program, pkg string) {
	build := exec.CommandContext(s.ctx, "go", "test", "-c", "-o", filepath.Join(s.lab.Shared(), program), "../../"+pkg)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		s.t.Fatalf("%v:\n%s", err, out)
	}
}

// testStuckStart runs the test of a database's unit that needs a real systemd.
func (s *site) testStuckStart() {
	s.buildTests("start.test", "database/internal/unit")
	const command = "SOLEVIP_DISPOSABLE_SYSTEMD=1 SOLEVIP_TIER=all /mnt/start.test -test.v -test.run Systemd"
	if out := s.run(nspawn.Client, command); !strings.Contains(out, "--- PASS") {
		s.t.Error(out)
	}
}

// testUnitPackage runs the tests of daemon/service/unit on the client, whose systemd they may change.
func (s *site) testUnitPackage() {
	s.buildTests("unit.test", "daemon/service/unit")
	// One test has systemd execute itself again, which would end systemd-run --wait early.
	out := s.run(nspawn.Client, `mkfifo /run/results
		systemd-run --unit solevip -E SOLEVIP_DISPOSABLE_SYSTEMD=1 -E SOLEVIP_TIER=all sh -c 'exec /mnt/unit.test -test.v -test.skip TestWithoutSystemd >/run/results 2>&1'
		cat /run/results`)
	if !strings.HasSuffix(out, "\nPASS") || strings.Contains(out, "--- SKIP") {
		s.t.Error(out)
	}
}

//go:build linux

package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/test/nspawn"
)

// testUnitPackage runs the tests of internal/service/unit on the client, whose systemd they may change.
func (s *site) testUnitPackage() {
	build := exec.CommandContext(s.ctx, "go", "test", "-c", "-o", filepath.Join(s.lab.Shared(), "unit.test"), "../../internal/service/unit")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		s.t.Fatalf("%v:\n%s", err, out)
	}
	out := s.run(nspawn.Client, "systemd-run --wait --pipe --unit solevip -E SOLEVIP_DISPOSABLE_SYSTEMD=1 /mnt/unit.test -test.v -test.skip TestWithoutSystemd")
	if s.t.Log(out); strings.Contains(out, "--- SKIP") {
		s.t.Error("tests were skipped")
	}
}

// Package published lists the published releases, and builds their programs from the repository's
// history.
package published

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

// Release is a published version of solevip.
type Release struct {
	Version, Commit string
	Ledger          int // the newest version of the ledger that it knows
}

// The releases. Only the last one may run beside this program.
var (
	V010 = Release{"0.1.0", "83c3349", 1}
	V020 = Release{"0.2.0", "f0a0e30", 2}
	V030 = Release{"0.3.0", "c69005cf", 4}
	V040 = Release{"0.4.0", "00541132", 5}
	V050 = Release{"0.5.0", "fcca8e2f", 6}

	All = []Release{V010, V020, V030, V040, V050}
)

// Need ends a test in a clone that lacks the release.
func (r Release) Need(t *testing.T) {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", r.Commit+"^{commit}").Run() != nil {
		need.Missing(t, "needs commit %s; run git fetch --unshallow", r.Commit)
	}
}

// Build compiles the release in a new directory below parent, and returns the program's path.
func (r Release) Build(parent string) (string, error) {
	const script = `mkdir "$0"; git -C "$(git rev-parse --show-toplevel)" archive -o "$0.tar" "$1"
		cd "$0"; tar -xf "$0.tar"; CGO_ENABLED=0 go build -buildvcs=false -o solevip ./cmd/solevip`
	dir := filepath.Join(parent, r.Commit)
	if out, err := exec.Command("sh", "-ec", script, dir, r.Commit).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w: %s", r.Version, err, out)
	}
	return filepath.Join(dir, "solevip"), nil
}

// Deb builds the release's .deb with its own script. Release 0.1.0 had no package.
func (r Release) Deb() ([]byte, error) { return r.buildPackage("deb") }

// RPM is like [Release.Deb].
func (r Release) RPM() ([]byte, error) { return r.buildPackage("rpm") }

func (r Release) buildPackage(format string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "solevip-release")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	const script = `git clone -q --shared --no-checkout "$(git rev-parse --show-toplevel)" "$0"
		cd "$0"; git checkout -q "$1"; DIST=dist packaging/packages.sh; mv dist/*."$2" built`
	if out, err := exec.Command("sh", "-ec", script, dir, r.Commit, format).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("package of %s: %w\n%s", r.Version, err, out)
	}
	return os.ReadFile(filepath.Join(dir, "built"))
}

package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// Programs builds solevip and solevip-lab into a directory, with further flags for go build, and
// returns their paths. SOLEVIP_BENCH_BIN may name a directory that has both, of any release.
func Programs(dir string, flags ...string) (solevip, solevipLab string, err error) {
	if given := os.Getenv("SOLEVIP_BENCH_BIN"); given != "" {
		dir = given
	} else {
		const command = "github.com/solevip/solevip/cmd/solevip"
		build := exec.Command("go", slices.Concat([]string{"build", "-o", dir + "/"}, flags, []string{command, command + "-lab"})...)
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			return "", "", fmt.Errorf("build: %w\n%s", err, out)
		}
	}
	return filepath.Join(dir, "solevip"), filepath.Join(dir, "solevip-lab"), nil
}

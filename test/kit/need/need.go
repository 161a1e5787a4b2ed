// Package need checks a test's prerequisites. A test that lacks one is skipped by "make test" and
// "go test", and fails in the other tiers. The package installs nothing.
package need

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/solevip/solevip/test/kit/rights"
	"github.com/solevip/solevip/test/kit/tier"
)

// Missing ends a test that has found a prerequisite to be missing.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	tier.Skip(t, tier.Missing, fmt.Sprintf(format, args...))
}

// Available ends the test if err, the result of checking a prerequisite, is not nil.
func Available(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		Missing(t, "%v", err)
	}
}

// Programs requires programs in PATH.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			Missing(t, "needs the program %s", name)
		}
	}
}

// NetNamespaces requires the right to create, name and configure network namespaces.
func NetNamespaces(t testing.TB) {
	t.Helper()
	Available(t, rights.NetNamespaces())
}

// Mounts requires the right to mount file systems.
func Mounts(t testing.TB) {
	t.Helper()
	Available(t, rights.Mounts())
}

// OtherUsers requires the right to give files to other users, and to run programs as them.
func OtherUsers(t testing.TB) {
	t.Helper()
	Available(t, rights.OtherUsers())
}

// Package postgres finds the PostgreSQL programs that tests run. It starts no server.
package postgres

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"sync"
)

// copied is the directory that [Remove] deletes.
var copied string

// copyDir has the copies of unpacked programs: [Owner] may be unable to reach the module.
var copyDir = sync.OnceValues(func() (_ string, err error) {
	if copied, err = os.MkdirTemp("/tmp", "pg"); err != nil {
		return "", err
	}
	return copied, os.Chmod(copied, 0o755)
})

// Programs is the directory of initdb and the others: the one that SOLEVIP_POSTGRESQL names, the
// newest installed one, or a copy of what test/setup.sh unpacked, which [Owner] may read. The test
// must be two directories below the root of the module.
var Programs = sync.OnceValues(func() (string, error) {
	if dir := os.Getenv("SOLEVIP_POSTGRESQL"); dir != "" {
		return dir, nil
	}
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 {
		return filepath.Dir(slices.Max(found)), nil
	}
	found, _ := filepath.Glob("../../bin/tools/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		return "", errors.New("needs PostgreSQL: run test/setup.sh")
	}
	if _, err := copyDir(); err != nil {
		return "", err
	}
	version := filepath.Base(filepath.Dir(filepath.Dir(slices.Max(found))))
	out, err := exec.Command("sh", "-c", `cd ../../bin/tools && cp -r --parents usr/lib/postgresql usr/share/postgresql "$0" && chmod -R a+rX "$0"`, copied).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return filepath.Join(copied, "usr/lib/postgresql", version, "bin"), nil
})

// Remove deletes the copies that this package made.
func Remove() { os.RemoveAll(copied) }

// Owner is the user that servers run as: they refuse root.
func Owner() string {
	if _, err := user.Lookup("postgres"); err == nil {
		return "postgres"
	}
	return "daemon" // every system has it
}

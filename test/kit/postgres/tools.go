package postgres

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// PgBackRest is the path of pgbackrest, which [Owner] may run.
var PgBackRest = sync.OnceValues(func() (string, error) { return findTool("usr/bin/pgbackrest") })

// PgBouncer is the path of pgbouncer, which [Owner] may run.
var PgBouncer = sync.OnceValues(func() (string, error) { return findTool("usr/sbin/pgbouncer") })

// HAProxy is the path of haproxy.
var HAProxy = sync.OnceValues(func() (string, error) { return findTool("usr/sbin/haproxy") })

// findTool returns the installed program, or a copy of the one that test/setup.sh unpacked.
func findTool(path string) (string, error) {
	if installed, err := exec.LookPath("/" + path); err == nil {
		return installed, nil
	}
	unpacked, err := findUnpacked(path)
	if err != nil {
		return "", err
	}
	dir, err := copyDir()
	if err != nil {
		return "", err
	}
	tool := filepath.Join(dir, filepath.Base(path))
	if out, err := exec.Command("install", "-m", "755", unpacked, tool).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return tool, nil
}

// findUnpacked looks for a file in bin/tools, from the test's directory upwards.
func findUnpacked(path string) (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != "/"; dir = filepath.Dir(dir) {
		if found, err := exec.LookPath(filepath.Join(dir, "bin/tools", path)); err == nil {
			return found, nil
		}
	}
	return "", fmt.Errorf("needs %s: run test/setup.sh", filepath.Base(path))
}

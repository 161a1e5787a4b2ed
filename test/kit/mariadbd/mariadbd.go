// Package mariadbd makes the data of MariaDB servers for tests. It doesn't start or configure servers.
//
// A server that starts deletes all temporary tables in its tmpdir, also those of other servers. So
// each one that a test starts needs a tmpdir of its own.
package mariadbd

import (
	"fmt"
	"os/exec"
)

// Initialize makes the data of a new server. Options go to mariadb-install-db, and come last.
func Initialize(dir string, options ...string) error {
	args := append([]string{"--no-defaults", "--user=root", "--auth-root-authentication-method=normal", "--skip-test-db",
		"--innodb-log-file-size=8M", "--datadir=" + dir, "--tmpdir=" + dir}, options...)
	if out, err := exec.Command("mariadb-install-db", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("mariadb-install-db: %w: %s", err, out)
	}
	return nil
}

// Package mariadbd makes the data of MariaDB servers for tests. It doesn't start servers.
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

// Signals are the lines that docs/mysql.md asks for where solevip writes no option file.
const Signals = `performance_schema = ON
performance_schema_consumer_events_statements_current = ON
performance_schema_consumer_events_statements_history = ON
performance_schema_consumer_events_statements_history_long = ON
performance_schema_instrument = 'statement/sql/select=OFF'
`

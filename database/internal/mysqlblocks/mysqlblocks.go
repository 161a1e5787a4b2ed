// Package mysqlblocks lifts the blocks that a MariaDB or MySQL server keeps in memory against hosts and
// accounts. On a primary, each good login resets the count of errors. A replica sees only the errors,
// such as port checks and old passwords, so it blocks clients that the primary admits.
//
// Nothing here reaches the binary log, or unlocks an account that an administrator has locked.
package mysqlblocks

import (
	"context"
	"slices"
	"strings"
)

// Conn is an administrator's session.
type Conn interface {
	Exec(ctx context.Context, statement string, args ...any) error
	Rows(ctx context.Context, query string, args ...any) ([]map[string]string, error)
	// Discreetly keeps the statements of a function out of the logs.
	Discreetly(ctx context.Context, do func() error) error
}

// Block is one kind of block.
type Block struct {
	Name string
	Lift func(context.Context, Conn) error
}

// These empty the host cache, which also holds the names that the server has failed to resolve. MySQL's
// usual way, TRUNCATE, needs the privilege DROP and waits for the end of a backup.
const (
	FlushMariaDBHosts = "FLUSH LOCAL HOSTS"
	FlushMySQLHosts   = "SET GLOBAL host_cache_size = @@global.host_cache_size"
)

var hourlyLimits = Block{"hourly limits", run("FLUSH LOCAL USER_RESOURCES")}

// MariaDB lists that server's blocks. The one that may wait for a lock comes last.
func MariaDB() []Block {
	return []Block{{"host cache", run(FlushMariaDBHosts)}, hourlyLimits, {"max_password_errors", resetPasswordErrors}}
}

// MySQL is like [MariaDB]. The last block can't be lifted under super_read_only.
func MySQL() []Block {
	return []Block{
		{"host cache", run(FlushMySQLHosts)}, hourlyLimits,
		{"connection_control", resetDelays}, {"FAILED_LOGIN_ATTEMPTS", resetFailedLogins},
	}
}

func run(statement string) func(context.Context, Conn) error {
	return func(ctx context.Context, c Conn) error { return c.Exec(ctx, statement) }
}

// resetPasswordErrors reloads the accounts only if the server limits the errors, because many grants
// take long to load.
func resetPasswordErrors(ctx context.Context, c Conn) error {
	limited, err := c.Rows(ctx, "SELECT 1 FROM DUAL WHERE @@global.max_password_errors < 4294967295")
	if len(limited) == 0 {
		return err
	}
	return c.Exec(ctx, "FLUSH LOCAL PRIVILEGES")
}

// thresholds are the variables of the plugin and of the component. Any assignment resets the counts.
var thresholds = []string{
	"connection_control_failed_connections_threshold", "component_connection_control.failed_connections_threshold",
}

func resetDelays(ctx context.Context, c Conn) error {
	loaded, err := c.Rows(ctx, "SHOW GLOBAL VARIABLES LIKE '%failed_connections_threshold'")
	for _, row := range loaded {
		if name := row["variable_name"]; err == nil && slices.Contains(thresholds, name) {
			err = c.Exec(ctx, "SET GLOBAL "+name+" = @@global."+name)
		}
	}
	return err
}

// resetFailedLogins gives each account its own limit again. FLUSH PRIVILEGES would also empty the cache
// of caching_sha2_password, and ACCOUNT UNLOCK could undo an administrator's lock.
func resetFailedLogins(ctx context.Context, c Conn) error {
	accounts, err := c.Rows(ctx, `SELECT CONCAT(QUOTE(user), '@', QUOTE(host)) AS account,
		user_attributes->>'$.Password_locking.failed_login_attempts' + 0 AS attempts FROM mysql.user HAVING attempts > 0`)
	if len(accounts) == 0 {
		return err
	}
	byLimit := map[string][]string{} // each statement costs a write to the disk
	for _, a := range accounts {
		byLimit[a["attempts"]] = append(byLimit[a["attempts"]], a["account"])
	}
	return c.Discreetly(ctx, func() error {
		for limit, names := range byLimit {
			statement := "ALTER USER IF EXISTS " + strings.Join(names, ", ") + " FAILED_LOGIN_ATTEMPTS " + limit
			if err := c.Exec(ctx, statement); err != nil {
				return err
			}
		}
		return nil
	})
}

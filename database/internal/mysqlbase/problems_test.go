package mysqlbase

import "testing"

// The states are those of MariaDB 10.11 and MySQL 9.7.
func TestBlockedApplier(t *testing.T) {
	for _, row := range []struct {
		user, state string
		blocked     bool
	}{
		{"system user", "Waiting for backup lock", true},
		{"system user", "Waiting for global read lock", true},
		{"system user", "Waiting for table metadata lock", true},
		{"system user", "Waiting for master to send event", false},
		{"system user", "Waiting for an event from Coordinator", false},
		{"app", "Waiting for table metadata lock", false},
	} {
		if why := BlockedApplier([]map[string]string{{"user": row.user, "state": row.state}}); (why != "") != row.blocked {
			t.Errorf("%s, %s: %q", row.user, row.state, why)
		}
	}
}

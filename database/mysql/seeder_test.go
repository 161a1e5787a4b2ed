package mysql

import (
	"strings"
	"testing"
)

func TestConfinedServerClonesIntoSecureFilePrivFirst(t *testing.T) {
	for _, c := range []struct{ name, label, files, want string }{
		{"no security module", "", "/files", "/beside /files"},
		{"no profile", "unconfined", "/files", "/beside /files"},
		{"a profile that only complains", "/usr/sbin/mysqld (complain)", "/files", "/beside /files"},
		{"a container's profile", "docker-default (enforce)", "/files", "/beside /files"},
		{"the package's profile", "/usr/sbin/mysqld (enforce)", "/files", "/files /beside"},
		{"SELinux's domain", "system_u:system_r:mysqld_t:s0", "/files", "/files /beside"},
		{"no secure_file_priv", "/usr/sbin/mysqld (enforce)", "NULL", "/beside"},
	} {
		if got := strings.Join(orderClonePlaces("/beside", c.files, c.label), " "); got != c.want {
			t.Errorf("%s: the places are %q, want %q", c.name, got, c.want)
		}
	}
}

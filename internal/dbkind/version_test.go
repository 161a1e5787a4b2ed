package dbkind

import (
	"strings"
	"testing"
)

func TestAnUntestedMajorVersionIsNamed(t *testing.T) {
	for _, row := range []struct{ kind, version, want string }{
		{"postgresql", "15.18 (Debian 15.18-0+deb12u1)", ""},
		{"postgresql", "19rc1 (Debian 19~rc1-1)", ""},
		{"postgresql", "20devel", "PostgreSQL 20"},
		{"postgresql", "150.1", "PostgreSQL 150"},
		{"mariadb", "10.11.18-MariaDB-0+deb12u1-log", ""},
		{"mariadb", "10.1.48-MariaDB", "MariaDB 10.1"},
		{"mariadb", "11.4.5-MariaDB", "MariaDB 11.4"},
		{"mariadb", "12.3.2-MariaDB-log", "MariaDB 12.3"},
		{"mysql", "8.4.6", ""},
		{"mysql", "8.0.42-0ubuntu0.24.04.1", ""},
		{"mysql", "9.1.0", "MySQL 9.1"},
		{"mysql", "26.7.0", "MySQL 26.7"},
		{"mysql", "", ""},
	} {
		k, _ := Lookup(row.kind)
		warning, remedy := k.Untested(row.version)
		if got, _, _ := strings.Cut(warning, " is untested"); got != row.want || (remedy == "") != (row.want == "") {
			t.Errorf("%s %s: %q, %q", row.kind, row.version, warning, remedy)
		}
	}
}

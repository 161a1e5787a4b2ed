package mysqlclients

import (
	"net/netip"
	"testing"
)

// The drivers' tests compare the choice of an account with a real server's.
func TestMatchesHost(t *testing.T) {
	for _, row := range []struct {
		host, addr, name string
		mariaDB, mySQL   bool
	}{
		{"", "10.0.0.5", "", true, true},
		{"10.0.%.5", "10.0.5.5", "", true, true},
		{"10.0.0._", "10.0.0.15", "", false, false},
		{"10.0.0.5", "::ffff:10.0.0.5", "", true, true},
		{"10.0.0.0/255.255.255.0", "10.0.1.5", "", false, false},
		{"10.0.0.0/16", "10.0.1.5", "", false, true},
		{"10.0.0.0/16", "fd00::5", "", false, false},
		{"FD00::%", "fd00::5", "", true, true},
		{"%.Shop.test", "10.0.0.5", "app.shop.TEST", true, true},
		{"%.shop.test", "10.0.0.5", "", false, false},
		{`app\_1`, "10.0.0.5", "app_1", true, true},
		{`app\_1`, "10.0.0.5", "app-1", false, false},
	} {
		addr := netip.MustParseAddr(row.addr)
		mariaDB, mySQL := MariaDB.matchesHost(row.host, addr, row.name), MySQL.matchesHost(row.host, addr, row.name)
		if mariaDB != row.mariaDB || mySQL != row.mySQL {
			t.Errorf("%+v: MariaDB %v, MySQL %v", row, mariaDB, mySQL)
		}
	}
}

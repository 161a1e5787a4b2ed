package config

import (
	"os"
	"strings"
	"testing"
)

func TestReplicationTLSWithoutAMode(t *testing.T) {
	file, err := os.ReadFile("testdata/files/database.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for keys, want := range map[string]string{
		"{cert_file: /etc/db.crt, key_file: /etc/db.key}": "",
		"{ca_file: /etc/ca.crt}":                          "verify-full",
		"prefer":                                          "prefer",
	} {
		database := "database: {kind: mariadb, replication_tls: " + keys + "}"
		c := parse(t, strings.Replace(string(file), "database: mariadb", database, 1))
		orders, _ := c.Group("orders")
		if got := orders.Database.ReplicationTLS.Mode; got != want {
			t.Errorf("%s has the mode %q, want %q", keys, got, want)
		}
	}
}

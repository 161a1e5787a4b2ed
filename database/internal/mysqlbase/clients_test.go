package mysqlbase

import (
	"testing"
	"time"
)

func TestParseTransactions(t *testing.T) {
	const locks = "\n2 lock struct(s), heap size 1128, 1 row lock(s), undo log entries 1"
	for _, tt := range []struct {
		name, text string
		want       transaction
	}{
		{"a write", "31, ACTIVE 5 sec" + locks, transaction{number: "31", age: 5 * time.Second, writes: true}},
		{"a prepared one", "31, ACTIVE (PREPARED) 0 sec" + locks, transaction{number: "31", writes: true, prepared: true}},
		{"a wait for a row", "31, ACTIVE 0 sec updating\nLOCK WAIT 2 lock struct(s)", transaction{number: "31", writes: true, waits: true}},
		{"a shared lock in MariaDB", "(0x7f3), ACTIVE 0 sec" + locks, transaction{number: "(0x7f3)"}},
		{"a shared lock in MySQL", "421212345678848, ACTIVE 0 sec" + locks, transaction{number: "421212345678848"}},
		{"a query with a temporary table", "31, ACTIVE 0 sec\n0 lock struct(s)", transaction{number: "31"}},
		{"none", "(0x7f3), not started\n0 lock struct(s)", transaction{}},
	} {
		// The statement that follows is the client's, and proves nothing.
		status := "TRANSACTIONS\n---TRANSACTION " + tt.text + "\nMariaDB thread id 7, OS thread handle 1\nSELECT '" + locks + "'\n"
		if got := parseTransactions(status)["7"]; got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

package mysqlbase

import (
	"strings"
	"testing"
)

func TestClientPort(t *testing.T) {
	for host, want := range map[string]uint16{"10.0.0.9:4711": 4711, "app.example.com:4711": 4711, "fd00::9:4711": 4711, "%:4711": 4711, "localhost": 0} {
		if got, known := clientPort(host); got != want || !known {
			t.Errorf("%s: %d, %v", host, got, known)
		}
	}
	for _, cut := range []string{strings.Repeat("a", 63), strings.Repeat("a", 60) + ":47"} {
		if _, known := clientPort(cut); known {
			t.Errorf("%s counts as whole", cut)
		}
	}
}

func TestMayCommit(t *testing.T) {
	for session, want := range map[[3]string]bool{
		{"Query", "Commit", "SELECT writes()"}:                      true,
		{"Query", "After create", "CREATE TABLE t (n INT)"}:         true,
		{"Query", "Sending data", "SELECT * FROM t"}:                false,
		{"Query", "Writing to net", "/* report */ SELECT * FROM t"}: false,
		{"Sleep", "", ""}: false,
	} {
		if got := mayCommit(map[string]string{"command": session[0], "state": session[1], "info": session[2]}); got != want {
			t.Errorf("%q: %v", session, got)
		}
	}
}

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

func TestWhichSessionsAreHeld(t *testing.T) {
	var m meter
	for _, poll := range []struct{ query, command, state, info, slow, held string }{
		{"1", "Query", "Sending data", "SELECT", "0", "nobody"},
		{"1", "Query", "Sending data", "SELECT", "1", "the session"},
		{"1", "Query", "Writing to net", "SELECT", "1", "nobody"},
		{"1", "Query", "Sending data", "SELECT", "1", "nobody"},
		{"2", "Query", "User sleep", "INSERT", "1", "the session"},
		{"2", "Killed", "Commit", "INSERT", "1", "all"},
		{"3", "Killed", "Rollback", "UPDATE", "1", "the session"},
		{"4", "Killed", "Sending data", "SELECT", "1", "the session"},
		{"4", "Sleep", "", "", "1", "nobody"},
	} {
		sessions := []map[string]string{{"query_id": poll.query, "command": poll.command, "state": poll.state, "info": poll.info, "slow": poll.slow}}
		held := "nobody"
		if b, _ := m.classify(sessions, true); b.Incomplete {
			held = "all"
		} else if len(b.Waiters) > 0 {
			held = "the session"
		}
		if onMySQL, _ := new(meter).classify(sessions, false); held != poll.held || onMySQL.Incomplete {
			t.Errorf("%v: holds %s; on MySQL %+v", poll, held, onMySQL)
		}
	}
}

package mysqlcensus

import "testing"

func TestOnlySettledSessionsAreListed(t *testing.T) {
	for command, want := range map[string]int{"Sleep": 1, "Query": 1, "Connect": 0, "Busy": 0, "Quit": 0, "Killed": 0} {
		row := map[string]string{"user": "app", "host": "10.0.0.30:4711", "command": command}
		if got := parseSessions([]map[string]string{row}); len(got) != want {
			t.Errorf("%s: %+v, want %d sessions", command, got, want)
		}
	}
}

package postgresql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// Each poll is "the columns of one session => the positions for which it is held". The log is written
// up to 90, and a commit that is seen waits for 50. Transaction 5 is that of the heartbeat.
func TestWhichSessionsAreHeld(t *testing.T) {
	for name, polls := range map[string][]string{
		"a quick read":                       {"runs => []"},
		"a slow read":                        {"runs slow => [0]", "commit=5 => []"},
		"a read that streams":                {"runs slow event=ClientWrite => []", "runs slow => []", "runs slow began=later => [0]"},
		"a load that waits for its client":   {"runs xid=7 event=ClientRead => []", "runs xid=7 => [0]"},
		"a write within a transaction":       {"runs xid=7 => [0]", "xid=7 => []"},
		"a commit that is seen":              {"runs xid=7 => [0]", "runs xid=7 event=SyncRep => [50]", "runs xid=7 => [50]", "=> []"},
		"a cancel just after a lock wait":    {"runs xid=7 event=transactionid => [0]", "=> [90]", "=> [90]", "confirmed => []"},
		"a cancel just after the only write": {"runs slow => [0]", "runs began=later => [0]", "commit=7 => [90]", "confirmed => []"},
	} {
		var c committers
		for _, poll := range polls {
			columns, want, _ := strings.Cut(poll, "=> ")
			r := pgsql.Row{"pid": "1", "port": "4711"}
			for column := range strings.FieldsSeq(columns) {
				parts := strings.Split(column+"=t", "=")
				r[parts[0]] = parts[1]
			}
			var commits []pgsql.Row
			if r["commit"] != "" {
				commits = append(commits, pgsql.Row{"xid": r["commit"]})
			}
			if c.confirm(89); r["confirmed"] != "" {
				c.confirm(90)
			}
			var got []uint64
			for _, w := range c.note([]pgsql.Row{r, {"pid": "2", "own": "t", "xid": "5", "event": "SyncRep"}}, commits, 90, func(string) wal.LSN { return 50 }) {
				got = append(got, w.Position)
			}
			if fmt.Sprint(got) != want {
				t.Errorf("%s: %s, but got %v", name, poll, got)
			}
		}
	}
}

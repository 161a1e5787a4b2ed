package mariadb

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestRenew: a third member applied commits that the next writer never got. They are saved by
// themselves, beside the old data.
func TestRenew(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadb-backup")
	a, b := newServers(t)
	third := newNode(t, "c", 3)
	must(t, third.Start(third.ctx(), database.Replica))
	must(t, third.Follow(third.ctx(), a.peer, false))
	a.do("BEGIN NOT ATOMIC START TRANSACTION; FOR i IN 1..6000 DO INSERT INTO shop.orders VALUES (i, 'both'); END FOR; COMMIT; END") // a long log
	b.await("it has them", func() bool { return b.get("SELECT COUNT(*) FROM shop.orders") == "6000" })
	state, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	for _, row := range []string{"7001, 'first'", "7002, 'second'"} {
		a.do("INSERT INTO shop.orders VALUES (" + row + ")")
		third.await("it has the row", func() bool { return third.get("SELECT @@gtid_binlog_pos") == a.get("SELECT @@gtid_binlog_pos") })
		third.do("FLUSH BINARY LOGS")
	}
	must(t, a.Kill(a.ctx()))
	errant, _ := errors.AsType[*database.Errant](third.Follow(third.ctx(), b.peer, false))
	if errant == nil || !strings.Contains(errant.Rows.Reveal(), "'first'") || !third.IsTail(*errant, state.Position) {
		t.Fatalf("after %s: %v", state.Position, errant)
	}
	if third.IsTail(database.Errant{Positions: errant.Positions + ",0-3-9"}, state.Position) {
		t.Error("a write of its own counts as the former primary's")
	}

	var stream bytes.Buffer
	must(t, b.Send(b.ctx(), &stream))
	must(t, third.Renew(third.ctx(), &stream, *errant, state.Position))
	must(t, third.Follow(third.ctx(), b.peer, false))
	old := third.check().Problems
	if kept := third.takeKept(); !strings.Contains(kept, "'first'") || !strings.Contains(kept, "'second'") || strings.Contains(kept, "'both'") {
		t.Errorf("kept: %.2000s", kept)
	}
	if status := fmt.Sprint(old); !strings.Contains(status, "old data") {
		t.Error(status)
	}
}

package mysql

import (
	"context"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestRestore has the binary log outside the data, where an exchange doesn't reach.
func TestRestore(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newServer(t, "log_bin = DIR/logs/bin"), newServer(t, "log_bin = DIR/logs/bin")
	must(t, a.Promote(a.ctx, false))
	p := drivertest.Pair{T: t, Ctx: func() context.Context { return b.ctx }, Primary: a.Server, To: b.Server,
		At: a.peer}
	p.Heartbeat()
	a.do("CLONE LOCAL DATA DIRECTORY = '"+a.dir+"/backup'", "INSERT INTO shop.orders (id) VALUES (1)")
	script := "cp -r " + a.dir + "/backup/. " + a.o.Data + "/auto.cnf " + a.o.Data + `/mysqld-auto.cnf "$SOLEVIP_TARGET"`
	p.Restore(script, nil)
	b.has("1")
	for _, name := range []string{"server_uuid", "server_id"} {
		if question := "SELECT @@" + name; a.get(question) == b.get(question) {
			t.Errorf("it has the primary's %s", name)
		}
	}
	a.do("FLUSH LOCAL BINARY LOGS", "PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY")
	p.Restore(script, mysqlbase.ErrPurged)
	b.has("1")
	must(t, b.Follow(b.ctx, a.peer, true))

	a.do("CREATE TABLE shop.notes (id INT) ENGINE = MyISAM")
	if _, err := a.Describe(a.ctx); err == nil || !strings.Contains(err.Error(), "notes") {
		t.Errorf("a clone would have a MyISAM table empty: %v", err)
	}
}

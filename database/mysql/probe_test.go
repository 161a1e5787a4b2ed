package mysql

import (
	"context"
	"database/sql"
	"strings"
	"sync"
	"testing"

	driver "github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// client is one connection that stays open.
func (n *node) client(user string) *sql.DB {
	c := driver.NewConfig()
	c.User, c.Net, c.Addr, c.Logger = user, "unix", n.o.Socket, &driver.NopLogger{}
	connector, err := driver.NewConnector(c)
	must(n.t, err)
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1)
	n.t.Cleanup(func() { db.Close() })
	return db
}

func (n *node) awaitStall(on dbstate.Obstacle, detail string) (s dbstate.State) {
	n.t.Helper()
	n.await("the heartbeat waits for "+detail, func() bool {
		s = n.Check(n.ctx)
		return s.Stall.On == on && strings.Contains(s.Stall.Detail, detail)
	})
	return s
}

func TestACheckSaysWhatTheHeartbeatWaitsFor(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "performance_schema_instrument = 'wait/lock/metadata/sql/mdl=ON'")
	ctx, cancel := context.WithCancel(a.ctx)
	var heartbeats sync.WaitGroup
	defer heartbeats.Wait()
	defer cancel()
	heartbeats.Go(func() {
		for number := uint64(1); ctx.Err() == nil; number++ {
			a.CommitHeartbeat(ctx, dbstate.Heartbeat{Data: "shop", Number: number})
		}
	})
	for _, lock := range []string{"FLUSH TABLES WITH READ LOCK", "BEGIN; SELECT 1 FROM solevip.heartbeat FOR UPDATE"} {
		holder, id := a.client("root"), ""
		must(t, holder.QueryRow("SELECT CONNECTION_ID()").Scan(&id))
		for statement := range strings.SplitSeq(lock, ";") {
			_, err := holder.Exec(statement)
			must(t, err)
		}
		held := a.awaitStall(dbstate.OnLock, "session "+id).Commits
		if now := a.check().Commits; now != held || held == "" {
			t.Errorf("%s: the commits went from %q to %q", lock, held, now)
		}
		holder.Close()
		a.await("commits end again", func() bool { return a.check().Commits != held })
	}
	must(t, b.Kill(b.ctx))
	a.awaitStall(dbstate.OnStandby, "")
	if s := b.Check(b.ctx); s.Process != dbstate.ProcessGone {
		t.Errorf("a killed server: %+v", s)
	}
}

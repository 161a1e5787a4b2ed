package db_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// plainPoolSettings leave all of PgBouncer's timeouts at their defaults.
const plainPoolSettings = `[databases]
postgres = host=%s user=app connect_query='SET search_path = shop'
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = any
admin_users = pgbouncer
pool_mode = transaction
ignore_startup_parameters = search_path
`

// TestPausedSwitchovers moves a pair with the shipped script, and no client of the pool may get an error.
func TestPausedSwitchovers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	if *inProduction {
		tier.Skip(t, tier.Inapplicable, "this scenario brings its own pooler")
	}
	newBed(t, builtIn{}, options{postgresql: true}).mustKeep(scenario{name: "99 switchovers with PgBouncer paused", befall: movesWithPausedPool})
}

func movesWithPausedPool(b *bed, primary, standby string) {
	defer b.easeOff(0)()
	b.startPlainPool()
	pooled := b.startPooledClients(8)
	if out, err := b.pausedSwitchover(primary, "nobody"); err == nil || !strings.Contains(out, "nothing was paused") {
		b.t.Fatalf("a switchover to an unknown node: %v\n%s", err, out)
	}
	for range 6 {
		b.must(b.by.paired(b))
		out, err := b.pausedSwitchover(members[0], standby) // from the primary and the standby in turn
		b.must(err)
		b.t.Log(out)
		b.awaitPooledWrites(pooled, standby)
		primary, standby = standby, primary
	}
	if err := pooled.errors(); err != nil {
		b.t.Fatalf("the pool's clients got errors:\n%v", err)
	}

	// Without the pause, the same clients must notice a switchover.
	b.await("a plain switchover causes an error", func() bool {
		b.must(b.by.paired(b))
		b.switchover(standby)
		b.takenBy(standby)
		primary, standby = standby, primary
		return pooled.errors() != nil
	})
	pooled.end()
	var ids []string
	for _, a := range pooled.acked() {
		ids = append(ids, fmt.Sprint(a.id))
	}
	if got, err := b.do(primary, "SELECT count(*) FROM shop.orders WHERE id IN ("+strings.Join(ids, ",")+")"); got != fmt.Sprint(len(ids)) {
		b.t.Errorf("%s has %s of the pool's %d acknowledged rows: %v", primary, got, len(ids), err)
	}
}

// startPlainPool runs PgBouncer on the clients' machine, in front of the VIP, until the test ends.
func (b *bed) startPlainPool() {
	b.t.Helper()
	program, err := postgres.PgBouncer()
	b.must(err)
	b.must(os.MkdirAll(b.file(appHost), 0o755))
	b.must(os.WriteFile(b.file(appHost, "plain.ini"), fmt.Appendf(nil, plainPoolSettings, lab.VIP, pgBouncerPort), 0o644))
	ctx, stop := context.WithCancel(context.Background())
	pool := b.On(ctx, appHost, program, "--user", postgres.Owner(), private+"/plain.ini")
	b.t.Cleanup(func() { stop(); pool.Wait() })
	b.must(pool.Start())
	b.await("PgBouncer listens", func() bool {
		conn, err := b.Dial(ctx, appHost, "127.0.0.1:"+pgBouncerPort)
		return err == nil && conn.Close() == nil
	})
}

// startPooledClients returns a load of its own, so its errors are only those of the pool's
// clients. One of them connects anew for each write.
func (b *bed) startPooledClients(n int) *load {
	b.t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	l := &load{stop: stop, read: map[int64]time.Time{}, refused: map[string]int{}}
	l.last.Store(b.load.last.Add(int64(n)) - int64(n))
	b.t.Cleanup(l.end)
	for i := range n {
		l.start(ctx, b, client{pooled: true, each: i == 0, dial: patience, answer: patience}, "")
	}
	b.awaitPooledWrites(l, b.primaryNode())
	return l
}

func (b *bed) awaitPooledWrites(l *load, node string) {
	b.t.Helper()
	from := now()
	b.await(node+" takes writes through PgBouncer", func() bool {
		acks := l.ackedSince(from)
		return len(acks) >= 50 && acks[len(acks)-1].server == node
	})
}

// pausedSwitchover runs the shipped script against the daemon of one node, and returns its output.
func (b *bed) pausedSwitchover(on, to string) (string, error) {
	script, err := filepath.Abs("../../packaging/examples/pgbouncer-switchover.sh")
	b.must(err)
	return b.RunOn(b.t.Context(), appHost, "env", "SOLEVIP="+b.Binary, "PSQL="+postgreSQL{}.programs()+"/psql",
		script, group, "--pool", "127.0.0.1:"+pgBouncerPort, "--database", "postgres", "--to", to, "--run-dir", b.RunDir(on))
}
